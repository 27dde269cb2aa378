//! Between two runs: whoever comes next does not pay for the one before.
//!
//! A virtual machine takes back memory and files for many seconds after they were freed, and its disk stalls meanwhile.

use std::io::{self, Write};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::failure::{Failure, because};

/// Waits until the disk of temporary files has not stalled for a while; false if it went on stalling.
///
/// # Errors
/// When nothing can be written there.
pub async fn disk() -> Result<bool, Failure> {
    let cannot = || because("cannot write a temporary file");
    let mut file = tempfile::tempfile().map_err(cannot())?;
    calms_down(async || file.write_all(&[1; 4_096]).and_then(|()| file.sync_data())).await.map_err(cannot())
}

async fn calms_down(mut write: impl AsyncFnMut() -> io::Result<()>) -> io::Result<bool> {
    let began = Instant::now();
    let mut calm_since = began;
    while calm_since.elapsed() < CALM {
        if began.elapsed() >= PATIENCE {
            return Ok(false);
        }
        let asked = Instant::now();
        write().await?;
        if asked.elapsed() >= STALL {
            calm_since = Instant::now();
        }
        sleep(BETWEEN_WRITES).await;
    }
    Ok(true)
}

/// A durable write that takes so long has waited for something else.
const STALL: Duration = Duration::from_millis(25);
/// Longer than from one stall to the next: they were seen to come every two seconds.
const CALM: Duration = Duration::from_secs(3);
const BETWEEN_WRITES: Duration = Duration::from_millis(5);
const PATIENCE: Duration = Duration::from_secs(40);

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether a disk that stalls in every other one of its first seconds calms down, and after how many that is known.
    async fn stalling_for(seconds: u64) -> (bool, u64) {
        let began = Instant::now();
        let write = async || {
            let second = began.elapsed().as_secs();
            if second < seconds && second.is_multiple_of(2) {
                sleep(STALL).await;
            }
            Ok(())
        };
        (calms_down(write).await.unwrap(), began.elapsed().as_secs_f64().round() as u64)
    }

    #[tokio::test(start_paused = true)]
    async fn the_next_run_waits_for_the_last_stall_and_not_for_ever() {
        assert_eq!(stalling_for(0).await, (true, 3));
        assert_eq!(stalling_for(13).await, (true, 16));
        assert_eq!(stalling_for(u64::MAX).await, (false, 40));
    }
}
