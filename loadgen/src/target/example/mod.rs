//! The client of `line-store`, a store that only the tests have.

pub use stores::example::client::{Lines, PROGRAM};

#[cfg(test)]
mod program;

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Arc;
    use std::time::{Duration, Instant};

    use super::*;
    use crate::target::{Endpoints, LocalCluster, LocalOptions};
    use crate::{Answer, Call, Client, ClientOptions, Outcome};

    #[tokio::test]
    async fn a_local_cluster_starts_and_answers() {
        let Some(launcher) = program::install() else {
            return;
        };
        let options = LocalOptions { executable: Some(launcher.into()), ..LocalOptions::default() };
        let cluster = LocalCluster::start(Arc::new(Lines), &options).await.unwrap();
        assert_eq!(cluster.description().software, "line-store");
        let client = Client::of(Arc::new(Lines), &cluster.endpoints(), ClientOptions::default()).unwrap();
        let deadline = Instant::now() + Duration::from_secs(60);
        let execute = async |call| client.execute(&call, deadline).await.outcome;
        let read = |value| Outcome::Ok(Answer::Read { value, index: 0 });
        let (key, value) = (|| "k".into(), || "two words".to_owned());

        assert_eq!(execute(Call::Get { key: key() }).await, read(None));
        let put = Call::Put { key: key(), value: value() };
        assert_eq!(execute(put).await, Outcome::Ok(Answer::Written { index: 0 }));
        assert_eq!(execute(Call::Get { key: key() }).await, read(Some(value())));
        // Without `disposition`, an error does not say whether a write was executed.
        let refused = execute(Call::Delete { key: key() }).await;
        assert!(matches!(refused, Outcome::Unknown(_)), "{refused:?}");
        cluster.stop().await.unwrap();
    }

    #[test]
    fn users_are_not_offered_the_example() {
        assert!("lines://".parse::<Endpoints>().is_err());
    }
}
