//! Which relays a member waits at, as all members come to know it.
//!
//! Each member that needs relays signs their names with its transport key. Neighbours tell each other what they have heard,
//! all of it when they meet and then what is new, so that it reaches everybody in seconds, also who was away or joined
//! later. Nothing of it is in the ledger, and nothing on disk. What is announced are members; where those are dialled
//! the ledger says.
//!
//! Invariants: one announcement is kept of each member's transport key, the one with the highest number; a member that hears an old
//! one of its own (from before it was started) announces again with a higher number. A sound neighbour tells
//! of one member no more than one announcement in [`PAUSE`]. Whoever sends what is not signed so is not listened to on that stream any more.

use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::{Either, select};
use futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, StreamExt};
use libp2p::{PeerId, Stream, StreamProtocol};
use libp2p_stream::{Control, IncomingStreams};
use serde::{Deserialize, Serialize};
use tessera_consensus::keys::{PublicKey, Signature, SigningKey};
use tessera_consensus::wire::bounded::at_most;
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{FederationId, NodeId};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::directory::{self, Directory};
use super::{RELAYS_MAX, streams};

pub const PROTOCOL: StreamProtocol = StreamProtocol::new("/tessera/relays/1");
/// What stands before the signed bytes.
const CONTEXT: &[u8] = b"tessera/v1/relays\0";
/// One announcement.
const BYTES_MAX: usize = 1024;
/// Between two messages to one neighbour.
const PAUSE: Duration = Duration::from_secs(1);
/// After each announcement that a neighbour told: whoever signs ever newer ones costs the others little.
const BREATH: Duration = Duration::from_millis(2);

/// One member's word.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Announcement {
    /// Its transport key.
    key: PublicKey,
    /// The highest counts.
    number: u64,
    #[serde(deserialize_with = "at_most::<_, _, RELAYS_MAX>")]
    relays: Vec<NodeId>,
    signature: Signature,
}

fn signed_bytes(federation: &FederationId, number: u64, relays: &[NodeId]) -> Vec<u8> {
    [CONTEXT, &encode(&(federation, number, relays))].concat()
}

impl Announcement {
    fn new(federation: &FederationId, key: &SigningKey, number: u64, relays: Vec<NodeId>) -> Self {
        let signature = key.sign_raw(&signed_bytes(federation, number, &relays));
        Self { key: key.public(), number, relays, signature }
    }

    fn is_signed(&self, federation: &FederationId) -> bool {
        self.key.verify_raw(&signed_bytes(federation, self.number, &self.relays), &self.signature).is_ok()
    }
}

struct Heard {
    announcement: Announcement,
    /// When it was heard, by the count of changes here.
    change: u64,
}

#[derive(Default)]
struct Book {
    heard: HashMap<PeerId, Heard>,
    changes: u64,
    /// Neighbours that opened a stream here; a new one takes the place of the one before.
    hearing: HashMap<PeerId, AbortHandle>,
}

/// See the module's header.
pub struct Announcements {
    federation: FederationId,
    key: SigningKey,
    me: PeerId,
    directory: Arc<Directory>,
    book: Mutex<Book>,
    changes: watch::Sender<u64>,
}

impl Announcements {
    pub fn new(federation: FederationId, key: SigningKey, me: PeerId, directory: Arc<Directory>) -> Self {
        Self { federation, key, me, directory, book: Mutex::default(), changes: watch::Sender::new(0) }
    }

    fn book(&self) -> MutexGuard<'_, Book> {
        self.book.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn keep(&self, book: &mut Book, peer: PeerId, announcement: Announcement) {
        book.changes += 1;
        book.heard.insert(peer, Heard { announcement, change: book.changes });
        self.changes.send_replace(book.changes);
    }

    /// This node's own relays. Who never named any has nothing to say.
    pub fn announce(&self, relays: &[NodeId]) {
        let mut book = self.book();
        let number = match book.heard.get(&self.me) {
            Some(own) if own.announcement.relays == relays => return,
            Some(own) => own.announcement.number.saturating_add(1),
            None if relays.is_empty() => return,
            None => 1,
        };
        let own = Announcement::new(&self.federation, &self.key, number, relays.to_vec());
        self.keep(&mut book, self.me, own);
    }

    /// Where a member waits, as it said.
    pub fn relays_of(&self, peer: &PeerId) -> Vec<NodeId> {
        self.book().heard.get(peer).map(|heard| heard.announcement.relays.clone()).unwrap_or_default()
    }

    /// Forgets whoever is no member any more.
    pub fn retain_members(&self) {
        self.book().heard.retain(|peer, _| *peer == self.me || self.directory.node(peer).is_some());
    }

    /// False: no sound node sends it.
    fn hear(&self, said: Announcement) -> bool {
        let Some(peer) = directory::peer_id(&said.key) else { return false };
        // Who tells it may know a member that the ledger has not told this node of yet; it is told again then.
        if peer != self.me && self.directory.node(&peer).is_none() {
            return true;
        }
        let is_known = |known: &Heard| known.announcement == said || known.announcement.number > said.number;
        if self.book().heard.get(&peer).is_some_and(is_known) {
            return true;
        }
        // Takes its time: the network's own task wants to read the book.
        if !said.is_signed(&self.federation) {
            return false;
        }
        let mut book = self.book();
        let known = book.heard.get(&peer);
        if known.is_some_and(is_known) {
            return true;
        }
        let known = known.map(|heard| &heard.announcement);
        if peer == self.me {
            // From before this node was started.
            let relays = known.map(|own| own.relays.clone()).unwrap_or_default();
            let own = Announcement::new(&self.federation, &self.key, said.number.saturating_add(1), relays);
            self.keep(&mut book, peer, own);
        } else if known.is_none_or(|known| known.number < said.number) {
            self.keep(&mut book, peer, said);
        }
        true
    }

    fn since(&self, told: u64) -> (Vec<Announcement>, u64) {
        let book = self.book();
        let news = book.heard.values().filter(|heard| heard.change > told).map(|heard| heard.announcement.clone());
        (news.collect(), book.changes)
    }

    /// Exchanges them with a neighbour for as long as there is a connection to it.
    pub async fn exchange(self: Arc<Self>, control: Control, neighbour: PeerId) {
        match streams::open_for(control, neighbour, PROTOCOL).await {
            Ok(stream) => self.talk(neighbour, stream).await,
            Err(error) => tracing::debug!(%neighbour, %error, "cannot exchange relay announcements"),
        }
    }

    /// The same with whoever asks for it.
    pub async fn serve(self: Arc<Self>, mut incoming: IncomingStreams) {
        while let Some((neighbour, stream)) = incoming.next().await {
            let announcements = Arc::clone(&self);
            let hearing = tokio::spawn(async move {
                match streams::greet(stream).await {
                    Ok(stream) => announcements.talk(neighbour, stream).await,
                    Err(error) => tracing::debug!(%neighbour, %error, "stream failed before the handshake"),
                }
            });
            let mut book = self.book();
            book.hearing.retain(|_, hearing| !hearing.is_finished());
            if let Some(before) = book.hearing.insert(neighbour, hearing.abort_handle()) {
                before.abort();
            }
        }
    }

    async fn talk(&self, neighbour: PeerId, mut stream: Stream) {
        // A connection that nothing else needs may close.
        stream.ignore_for_keep_alive();
        let (read, write) = stream.split();
        let (telling, hearing) = (Box::pin(self.tell(write)), Box::pin(self.listen(read)));
        let (Either::Left((ended, _)) | Either::Right((ended, _))) = select(telling, hearing).await;
        tracing::debug!(%neighbour, ?ended, "relay announcement exchange ended");
    }

    async fn tell(&self, mut to: impl AsyncWrite + Unpin) -> io::Result<()> {
        let (mut told, mut changes) = (0, self.changes.subscribe());
        loop {
            let (news, change) = self.since(told);
            for announcement in news {
                let bytes = encode(&announcement);
                to.write_all(&(bytes.len() as u16).to_be_bytes()).await?;
                to.write_all(&bytes).await?;
            }
            to.flush().await?;
            told = change;
            tokio::time::sleep(PAUSE).await;
            changes.wait_for(|changes| *changes > told).await.map_err(io::Error::other)?;
        }
    }

    async fn listen(&self, mut from: impl AsyncRead + Unpin) -> io::Result<()> {
        let wrong = |why: String| io::Error::new(io::ErrorKind::InvalidData, why);
        loop {
            let mut length = [0; 2];
            from.read_exact(&mut length).await?;
            let length = usize::from(u16::from_be_bytes(length));
            if length > BYTES_MAX {
                return Err(wrong(format!("the announcement has {length} bytes, at most {BYTES_MAX} are accepted")));
            }
            let mut bytes = vec![0; length];
            from.read_exact(&mut bytes).await?;
            let said = decode("relay announcement", &bytes, BYTES_MAX).map_err(|error| wrong(error.to_string()))?;
            if !self.hear(said) {
                return Err(wrong("the announcement has no valid signature".into()));
            }
            tokio::time::sleep(BREATH).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use tessera_consensus::Hash;

    use super::*;

    fn federation() -> FederationId {
        FederationId::new(Hash::blake3(&[b"federation"]))
    }

    fn relay(seed: u8) -> NodeId {
        NodeId::new(Hash::blake3(&[&[seed]]))
    }

    /// A node in a federation with one other member, whose key this is.
    fn one_of_two() -> (Announcements, SigningKey, PeerId) {
        let (own, other) = (SigningKey::from_seed([1; 32]), SigningKey::from_seed([2; 32]));
        let peer = |key: &SigningKey| directory::peer_id(&key.public()).expect("a valid key");
        let (me, member) = (peer(&own), peer(&other));
        let directory = Arc::new(Directory::default());
        directory.replace(&[(relay(2), member)]);
        (Announcements::new(federation(), own, me, directory), other, member)
    }

    #[test]
    fn the_newest_word_of_a_member_counts_and_nobody_elses() {
        let (announcements, other, member) = one_of_two();
        let said = |number, relays| Announcement::new(&federation(), &other, number, relays);
        assert!(announcements.hear(said(5, vec![relay(8)])));
        assert!(announcements.hear(said(4, vec![relay(9)])), "an old one is no fault");
        assert_eq!(announcements.relays_of(&member), [relay(8)]);
        let forged = Announcement { number: 6, ..said(5, vec![relay(9)]) };
        assert!(!announcements.hear(forged), "signed for another number");
        let elsewhere = FederationId::new(Hash::blake3(&[b"another"]));
        assert!(!announcements.hear(Announcement::new(&elsewhere, &other, 6, vec![relay(9)])));
        let stranger = SigningKey::from_seed([3; 32]);
        assert!(announcements.hear(Announcement::new(&federation(), &stranger, 1, vec![relay(9)])));
        assert_eq!(announcements.since(0).0, [said(5, vec![relay(8)])], "what strangers say is not passed on");
        announcements.directory.replace(&[]);
        announcements.retain_members();
        assert_eq!(announcements.relays_of(&member), []);
    }

    #[test]
    fn a_node_that_was_started_again_outdoes_what_it_said_before() {
        let (announcements, ..) = one_of_two();
        let own = announcements.key.clone();
        announcements.announce(&[relay(8)]);
        assert!(announcements.hear(Announcement::new(&federation(), &own, 41, vec![relay(9)])));
        assert_eq!(announcements.since(0).0, [Announcement::new(&federation(), &own, 42, vec![relay(8)])]);
        // One that names none any more, too.
        let (announcements, ..) = one_of_two();
        announcements.announce(&[]);
        assert_eq!(announcements.since(0).0, []);
        assert!(announcements.hear(Announcement::new(&federation(), &own, 41, vec![relay(9)])));
        assert_eq!(announcements.since(0).0, [Announcement::new(&federation(), &own, 42, Vec::new())]);
    }
}
