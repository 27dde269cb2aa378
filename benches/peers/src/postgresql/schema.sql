-- Ids are counted up, as those that bulla is sent: random ones would change another page of their index each.
create sequence record_ids cache 1000;

-- Transfers that nobody changes unnoticed, as a company would keep them: each statement's rows go into a chain of hashes.
-- A trigger for each row took two to three times as long.
create table transfers (
    number bigint generated always as identity primary key,
    record_id uuid not null unique default lpad(to_hex(nextval('record_ids')), 32, '0')::uuid,
    asset bigint not null,
    from_party bigint not null,
    to_party bigint not null,
    quantity bigint not null,
    recorded_at timestamptz not null default now(),
    -- Which link of the chain it is in.
    transaction xid8 not null default pg_current_xact_id()
);

-- Where has an asset been?
create index on transfers (asset, number);

create table links (
    number bigint generated always as identity primary key,
    transaction xid8 not null default pg_current_xact_id(),
    hash bytea not null
);

create function link() returns trigger language plpgsql as $$
begin
    -- Two that continued the same link would make two chains of one.
    perform pg_advisory_xact_lock(1);
    insert into links (hash)
    select sha256(
        coalesce((select hash from links order by number desc limit 1), '')
        || convert_to(string_agg(added::text, ';' order by added.number), 'UTF8')
    )
    from added;
    return null;
end $$;

create trigger link after insert on transfers
    referencing new table as added for each statement execute function link();
