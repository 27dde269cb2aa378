//! How much of a node's memory and threads its callers may have, all of them together.

use std::sync::Arc;
use std::time::Duration;

use bulla_node::config::LimitsSection;
use bytes::Bytes;
use metrics::gauge;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

use super::errors::{ApiError, Cause, Overload};
use crate::counted::Counted;

/// Bytes of a body that always find room, so that few long ones never stand in the way of the many short ones.
pub(super) const SHORT_BODY_BYTES: usize = 64 << 10;

/// How many requests read the ledger at once. The threads that they do it on are the ones that sealing needs too.
const READS_MAX: usize = 64;

/// How many certificates are put together at once. Each may take a core for a good part of a second, and other reads and
/// sealing need cores too.
const CERTIFICATES_MAX: usize = 2;

/// How many certificates are in memory at once, most of them until they are sent: 10 MB each at most.
const UNSENT_CERTIFICATES_MAX: usize = 16;

/// What requests share.
#[derive(Clone)]
pub(crate) struct Room {
    bodies: Arc<Semaphore>,
    bodies_bytes_max: usize,
    reads: Arc<Semaphore>,
    reads_here: Arc<Semaphore>,
    certificates: Arc<Semaphore>,
    unsent_certificates: Arc<Semaphore>,
}

/// What a long body takes of the memory for all of them; given back when this is dropped.
#[derive(Default)]
pub(crate) struct Held(Option<OwnedSemaphorePermit>);

impl Room {
    pub(super) fn new(limits: &LimitsSection) -> Room {
        let bodies_bytes_max = usize::try_from(limits.bodies_bytes_max).unwrap_or(usize::MAX);
        let bodies_bytes_max = bodies_bytes_max.min(Semaphore::MAX_PERMITS);
        let bodies = Arc::new(Semaphore::new(bodies_bytes_max));
        Room {
            bodies,
            bodies_bytes_max,
            reads: Arc::new(Semaphore::new(READS_MAX)),
            reads_here: Arc::new(Semaphore::new(reads_here_max())),
            certificates: Arc::new(Semaphore::new(CERTIFICATES_MAX)),
            unsent_certificates: Arc::new(Semaphore::new(UNSENT_CERTIFICATES_MAX)),
        }
    }

    /// Holds `more` bytes beside those that a body holds already.
    pub(super) fn hold(&self, held: &mut Held, more: usize) -> Result<(), ApiError> {
        let more = u32::try_from(more).ok().and_then(|more| self.bodies.clone().try_acquire_many_owned(more).ok());
        let more = more.ok_or(Cause::Overloaded(Overload::Bodies))?;
        match &mut held.0 {
            Some(held) => held.merge(more),
            none => *none = Some(more),
        }
        Ok(())
    }

    /// One of the threads that read, when there is one within `patience`.
    pub(super) async fn read(&self, patience: Duration) -> Result<OwnedSemaphorePermit, ApiError> {
        one_of(&self.reads, patience, Overload::Reads).await
    }

    /// Leave to read on the thread that answers, if there is some now.
    pub(super) fn read_here(&self) -> Option<SemaphorePermit<'_>> {
        self.reads_here.try_acquire().ok()
    }

    /// Room to put a certificate together, and room for it until it is sent, when there is both within `patience`. Whoever
    /// waits for that takes none of the threads that read.
    pub(super) async fn certificate(
        &self,
        patience: Duration,
    ) -> Result<(OwnedSemaphorePermit, OwnedSemaphorePermit), ApiError> {
        let unsent = one_of(&self.unsent_certificates, patience, Overload::Certificates).await?;
        Ok((one_of(&self.certificates, patience, Overload::Certificates).await?, unsent))
    }

    pub(super) fn measure(&self, node: &str) {
        let bodies = self.bodies_bytes_max - self.bodies.available_permits();
        gauge!("bulla_long_bodies_bytes", "node" => node.to_owned()).set(bodies as f64);
        let reads = READS_MAX - self.reads.available_permits();
        gauge!("bulla_reads", "node" => node.to_owned()).set(reads as f64);
        let certificates = UNSENT_CERTIFICATES_MAX - self.unsent_certificates.available_permits();
        gauge!("bulla_certificates", "node" => node.to_owned()).set(certificates as f64);
    }
}

/// Half of the threads that answer, so that readers alone never have all of them wait for a disk.
fn reads_here_max() -> usize {
    Handle::try_current().map_or(0, |runtime| runtime.metrics().num_workers() / 2)
}

/// The text of a certificate as a body that keeps its room until it is sent, or nobody wants it any more.
pub(super) fn until_sent(text: String, room: OwnedSemaphorePermit) -> Bytes {
    struct Unsent {
        text: String,
        _room: OwnedSemaphorePermit,
    }
    impl AsRef<[u8]> for Unsent {
        fn as_ref(&self) -> &[u8] {
            self.text.as_bytes()
        }
    }
    Bytes::from_owner(Unsent { text, _room: room })
}

async fn one_of(
    all: &Arc<Semaphore>,
    patience: Duration,
    overload: Overload,
) -> Result<OwnedSemaphorePermit, ApiError> {
    let _waiting = Counted::by(gauge!("bulla_waiting_reads"));
    match tokio::time::timeout(patience, all.clone().acquire_owned()).await {
        Ok(one) => Ok(one.expect("the semaphore is never closed")),
        Err(_late) => Err(Cause::Overloaded(overload).into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn whoever_reads_beside_too_many_others_waits_for_one_of_them_but_not_for_ever() {
        let room = Room::new(&LimitsSection::default());
        let patience = Duration::from_secs(10);
        let mut reading = Vec::new();
        for _ in 0..READS_MAX {
            reading.push(room.read(patience).await.unwrap());
        }
        assert_eq!(room.read(Duration::ZERO).await.unwrap_err().problem().code, "overloaded");
        let (next, ()) = tokio::join!(room.read(patience), async { drop(reading.pop()) });
        assert!(next.is_ok());
    }

    #[tokio::test]
    async fn whoever_waits_to_read_is_shown_until_it_gives_up() {
        let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
        let _here = metrics::set_default_local_recorder(&recorder);
        let room = Room::new(&LimitsSection::default());
        let _reading = room.reads.acquire_many(READS_MAX as u32).await.unwrap();
        let mut waiting = Box::pin(room.read(Duration::from_secs(60)));
        assert!(futures::poll!(&mut waiting).is_pending());
        assert!(recorder.handle().render().contains("bulla_waiting_reads 1\n"));
        drop(waiting);
        assert!(recorder.handle().render().contains("bulla_waiting_reads 0\n"));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 3)]
    async fn reads_never_take_most_of_the_threads_that_answer() {
        let room = Room::new(&LimitsSection::default());
        let reading = room.read_here().expect("one of three");
        assert!(room.read_here().is_none());
        drop(reading);
        assert!(room.read_here().is_some());
    }

    #[tokio::test]
    async fn no_read_takes_the_only_thread_that_answers() {
        assert!(Room::new(&LimitsSection::default()).read_here().is_none());
    }

    #[tokio::test]
    async fn certificates_share_few_places_and_leave_the_others_to_other_reads() {
        let room = Room::new(&LimitsSection::default());
        let patience = Duration::from_secs(10);
        let (making, unsent) = room.certificate(patience).await.unwrap();
        let _other = room.certificate(patience).await.unwrap();
        assert_eq!(room.certificate(Duration::ZERO).await.unwrap_err().problem().code, "overloaded");
        assert_eq!(room.reads.available_permits(), READS_MAX);
        drop(making);
        let body = until_sent("certificate".to_owned(), unsent);
        assert_eq!(room.unsent_certificates.available_permits(), UNSENT_CERTIFICATES_MAX - 2);
        drop(body);
        assert_eq!(room.unsent_certificates.available_permits(), UNSENT_CERTIFICATES_MAX - 1);
        assert!(room.certificate(patience).await.is_ok());
    }
}
