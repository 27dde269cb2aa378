//! What a byte of a database or of the log is for.

/// What a byte is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// The magic number.
    Magic,
    /// The byte of flags that says which commit counts.
    GodByte,
    /// Page size and region sizes.
    Geometry,
    /// How many regions there are, and pages in the last: what the file's length says too.
    RegionCounts,
    /// The commit that counts.
    PrimarySlot,
    /// The commit before it.
    SecondarySlot,
    /// Nothing, in the first page.
    HeaderPadding,
    /// A page of a tree, up to where its last row or key ends.
    Row,
    /// A page of a tree, after that.
    PagePadding,
    /// A page that no tree of the commit that counts reaches.
    FreePage,
    /// A frame of the log.
    Frame,
    /// The zeros behind the last one.
    Unwritten,
}

impl Place {
    /// Whether it is part of the many bytes that hold nothing.
    pub(super) fn is_empty(self) -> bool {
        matches!(self, Place::FreePage | Place::PagePadding | Place::Unwritten)
    }
}

/// For each byte of a segment of the log, what it is for; `None` when all are of frames. A frame begins with its length.
pub(super) fn of_segment(file: &[u8]) -> Option<Vec<Place>> {
    let mut places = Vec::new();
    while let length @ 1.. = u32::from_be_bytes(*file[places.len()..].first_chunk()?) {
        places.resize(places.len() + length as usize, Place::Frame);
    }
    places.resize(file.len(), Place::Unwritten);
    Some(places)
}
