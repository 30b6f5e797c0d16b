//! The streams that watch clients have given up on. An application would wait, so the run listens whether they ever speak.

use engine::auxiliary::after_silence;
use engine::clock::RunClock;
use record::Nanos;
use record::answers::{Answer, Cause, Refusal};
use stores::target::WatchStream;
use tokio::sync::watch::Sender;

use super::AnswerSink;

/// The silences so far. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Silences(Sender<Vec<Refusal>>);

impl Silences {
    /// Records a silence, which the future ends at the next message of the stream, or at its end. That message is recorded too.
    pub(super) fn listen(
        &self,
        silence: Refusal,
        mut stream: Box<dyn WatchStream>,
        clock: RunClock,
        answers: AnswerSink,
    ) -> impl Future<Output = ()> + use<> {
        let (all, mut number) = (self.0.clone(), 0);
        all.send_modify(|all| {
            number = all.len();
            all.push(silence);
        });
        async move {
            let message = stream.next().await.ok().flatten();
            all.send_modify(|all| all[number].time = clock.now());
            let late =
                message.and_then(|message| after_silence(&all.borrow()[number], number as u32, message));
            late.into_iter().flatten().for_each(&*answers);
        }
    }

    /// Waits until no stream is silent but those that may be broken, given their nodes and the beginnings of their silences.
    pub(crate) async fn ended(&self, may_be_broken: impl Fn(&str, Nanos) -> bool) {
        let is_awaited = |one: &Refusal| {
            one.time == Nanos::MAX
                && matches!(one.cause, Cause::SilentSince(from) if !may_be_broken(&one.node, from))
        };
        // This is a sender, so the channel stays open.
        let _ = self.0.subscribe().wait_for(|all| !all.iter().any(is_awaited)).await;
    }

    /// The record, if the run stops listening `now`.
    pub(crate) fn answers(&self, now: Nanos) -> Vec<Answer> {
        let until_now = |one: &Refusal| Answer::Refusal(Refusal { time: one.time.min(now), ..one.clone() });
        self.0.borrow().iter().map(until_now).collect()
    }
}
