//! Builds and parses all bus subjects of a cluster. In the forms below, `C` is the cluster's name and `NS` a namespace.
//!
//! Every subject parses back to its target, and no two targets share a subject.

use crate::address::{Address, AddressError, Namespace, check};
use crate::ids::{IdError, NodeId, ShardId};
use crate::limits::CLUSTER_NAME_BYTES_MAX;
use crate::subject::{Pattern, Subject};
use crate::token::{self, TokenError};

/// A subject cannot be parsed as a route.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RouteError {
    /// The subject belongs to another cluster or application.
    #[error("the subject {subject:?} does not belong to this cluster")]
    Foreign {
        /// The subject, as received.
        subject: String,
    },
    /// The subject has this cluster's prefix but an unknown form.
    #[error("the subject {subject:?} has an unknown form")]
    Unknown {
        /// The subject, as received.
        subject: String,
    },
    /// A token is not properly escaped.
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The tokens do not form a valid address.
    #[error(transparent)]
    Address(#[from] AddressError),
    /// The node or shard id is invalid.
    #[error(transparent)]
    Id(#[from] IdError),
}

/// The name of a cluster: 1 to 64 bytes, no `/`, no control characters.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterName(String);

impl ClusterName {
    /// Validates a cluster name.
    pub fn new(name: &str) -> Result<Self, AddressError> {
        let allowed = |character: char| character != '/' && !character.is_control();
        check("a cluster's name", name, CLUSTER_NAME_BYTES_MAX, allowed)?;
        Ok(Self(name.to_owned()))
    }

    /// Returns the name as a string.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// The kinds of raft traffic. Each has its own subject, so that they do not block each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RaftChannel {
    /// Votes, pre-votes, heartbeats and leadership transfers: small and urgent.
    Vote,
    /// Log entries.
    Append,
    /// Chunks of snapshots.
    Snapshot,
}

impl RaftChannel {
    const ALL: [Self; 3] = [Self::Vote, Self::Append, Self::Snapshot];

    const fn token(self) -> &'static str {
        match self {
            Self::Vote => "vote",
            Self::Append => "append",
            Self::Snapshot => "snapshot",
        }
    }
}

/// The families of subjects that external programs use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Family {
    /// Requests for external services.
    Service,
    /// Messages for workers.
    Worker,
    /// Messages that top-level instances (those without a parent) send to their outbox.
    Outbox,
}

impl Family {
    const fn token(self) -> &'static str {
        match self {
            Self::Service => "service",
            Self::Worker => "worker",
            Self::Outbox => "outbox",
        }
    }
}

/// The meaning of a subject.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Route {
    /// Node discovery.
    Hello,
    /// Announcements of addresses for direct connections.
    Peers,
    /// Requests of one kind to one node.
    Node {
        /// The node.
        node: NodeId,
        /// The kind of request.
        kind: String,
    },
    /// Raft messages for one node.
    Raft {
        /// The receiving node.
        node: NodeId,
        /// The kind of traffic.
        channel: RaftChannel,
    },
    /// Requests for the leader of a shard.
    Shard(ShardId),
    /// Responses to a shard's request to a service.
    Answer {
        /// The shard.
        shard: ShardId,
        /// Identifies the request.
        token: String,
    },
    /// Messages for an external service.
    Service(Address),
    /// Messages for a worker or an instance.
    Worker(Address),
    /// Messages that a top-level instance sends to its outbox.
    Outbox(Address),
    /// Stream messages delivered to a worker.
    Stream(Address),
}

/// Builds and parses the subjects of one cluster.
#[derive(Debug, Clone)]
pub struct Subjects {
    /// The prefix of all subjects: `troupe.CLUSTER.`.
    prefix: String,
}

impl Subjects {
    /// Creates the subjects of the named cluster.
    #[must_use]
    pub fn new(cluster: &ClusterName) -> Self {
        Self {
            prefix: format!("troupe.{}.", token::encode(cluster.as_str())),
        }
    }

    /// `troupe.C.hello`: node discovery. Every node subscribes and replies.
    #[must_use]
    pub fn hello(&self) -> Subject {
        self.build("hello")
    }

    /// `troupe.C.peers`: announcements of addresses for direct connections.
    #[must_use]
    pub fn peers(&self) -> Subject {
        self.build("peers")
    }

    /// `troupe.C.presence.ROOM`: the users that each node has in the presence of one instance.
    #[must_use]
    pub fn presence(&self, room: &str) -> Subject {
        self.build(&format!("presence.{}", token::encode(room)))
    }

    /// `troupe.C.node.N.KIND`: requests of one kind to one node.
    #[must_use]
    pub fn node(&self, node: NodeId, kind: &str) -> Subject {
        self.build(&format!("node.{node}.{}", token::encode(kind)))
    }

    /// `troupe.C.node.N.>`: everything to one node, raft included.
    #[must_use]
    pub fn node_all(&self, node: NodeId) -> Pattern {
        self.pattern(&format!("node.{node}.>"))
    }

    /// `troupe.C.node.N.raft.CHANNEL`: raft messages of one kind for node `N`.
    #[must_use]
    pub fn raft(&self, node: NodeId, channel: RaftChannel) -> Subject {
        self.build(&format!("node.{node}.raft.{}", channel.token()))
    }

    /// `troupe.C.shard.N`: requests to the leader of a shard.
    #[must_use]
    pub fn shard(&self, shard: ShardId) -> Subject {
        self.build(&format!("shard.{shard}"))
    }

    /// `troupe.C.shard.N.withdrawn`: the ids of the shard's service requests whose callers have stopped waiting.
    #[must_use]
    pub fn withdrawn(&self, shard: ShardId) -> Subject {
        self.build(&format!("shard.{shard}.withdrawn"))
    }

    /// `troupe.C.shard.N.streams`: how much the callers have read of the responses that a former leader is receiving.
    #[must_use]
    pub fn stream_positions(&self, shard: ShardId) -> Subject {
        self.build(&format!("shard.{shard}.streams"))
    }

    /// `troupe.C.shard.N.reader.NS.NAME.ROLE`: requests among the nodes that can read a worker's subject. `N` is its home shard.
    #[must_use]
    pub fn subject_reader(&self, home: ShardId, worker: &Address, role: &str) -> Subject {
        let namespace = token::encode(worker.namespace().as_str());
        let (name, role) = (token::encode(worker.name()), token::encode(role));
        self.build(&format!("shard.{home}.reader.{namespace}.{name}.{role}"))
    }

    /// `troupe.C.answer.SHARD.TOKEN`: responses to one of a shard's requests to services.
    #[must_use]
    pub fn answer(&self, shard: ShardId, token: &str) -> Subject {
        self.build(&format!("answer.{shard}.{}", token::encode(token)))
    }

    /// `troupe.C.answer.SHARD.*`: responses to all requests of a shard.
    #[must_use]
    pub fn answers(&self, shard: ShardId) -> Pattern {
        self.pattern(&format!("answer.{shard}.*"))
    }

    /// `troupe.C.NS.service.NAME`: messages for an external service. The key is ignored.
    #[must_use]
    pub fn service(&self, address: &Address) -> Subject {
        let name = token::encode(address.name());
        self.build(&format!(
            "{}.service.{name}",
            token::encode(address.namespace().as_str())
        ))
    }

    /// `troupe.C.NS.worker.NAME` or `….NAME.KEY`: requests for a worker or an instance.
    #[must_use]
    pub fn worker(&self, address: &Address) -> Subject {
        self.addressed("worker", address)
    }

    /// `troupe.C.NS.outbox.NAME` or `….NAME.KEY`: messages that a top-level instance sends to its outbox.
    #[must_use]
    pub fn outbox(&self, address: &Address) -> Subject {
        self.addressed("outbox", address)
    }

    /// `troupe.C.NS.stream.NAME`: the delivery subject for the stream that a worker subscribes to.
    #[must_use]
    pub fn stream(&self, address: &Address) -> Subject {
        self.addressed("stream", &address.without_key())
    }

    /// `troupe.C.*.worker.>`: requests for all workers. The gateways subscribe as one queue group.
    #[must_use]
    pub fn all_workers(&self) -> Pattern {
        self.pattern("*.worker.>")
    }

    /// `troupe.C.NS.outbox.>`: the outbox messages of all top-level instances in a namespace.
    #[must_use]
    pub fn all_outboxes(&self, namespace: &Namespace) -> Pattern {
        self.pattern(&format!("{}.outbox.>", token::encode(namespace.as_str())))
    }

    /// `troupe.C.>`: all subjects of the cluster.
    #[must_use]
    pub fn all(&self) -> Pattern {
        self.pattern(">")
    }

    /// `troupe.C.inbox`: the prefix of the nodes' reply subjects. Separate from `_INBOX.>`, which external programs may
    /// subscribe to.
    #[must_use]
    pub fn inbox(&self) -> Subject {
        self.build("inbox")
    }

    /// `troupe.C.inbox.client.NAME`: the prefix of the reply subjects that only one external program may subscribe to.
    #[must_use]
    pub fn client_inbox(&self, client: &str) -> Subject {
        self.build(&format!("inbox.client.{}", token::encode(client)))
    }

    /// `troupe.C.answer.>`: responses of all services.
    #[must_use]
    pub fn all_answers(&self) -> Pattern {
        self.pattern("answer.>")
    }

    /// Returns the patterns that match all service, worker or outbox subjects, optionally of one namespace or name.
    #[must_use]
    pub fn family(
        &self,
        family: Family,
        namespace: Option<&Namespace>,
        name: Option<&str>,
    ) -> Vec<Pattern> {
        let namespace = namespace.map_or("*".into(), |namespace| token::encode(namespace.as_str()));
        let all = format!("{namespace}.{}", family.token());
        match name.map(token::encode) {
            None => vec![self.pattern(&format!("{all}.>"))],
            Some(name) => vec![
                self.pattern(&format!("{all}.{name}")),
                self.pattern(&format!("{all}.{name}.*")),
            ],
        }
    }

    /// Parses a subject. Rejects subjects of other clusters and unknown forms.
    pub fn parse(&self, subject: &str) -> Result<Route, RouteError> {
        let Some(rest) = subject.strip_prefix(self.prefix.as_str()) else {
            return Err(RouteError::Foreign {
                subject: subject.to_owned(),
            });
        };
        let tokens: Vec<&str> = rest.splitn(6, '.').collect();
        match tokens.as_slice() {
            ["hello"] => Ok(Route::Hello),
            ["peers"] => Ok(Route::Peers),
            ["shard", shard] => Ok(Route::Shard(shard.parse()?)),
            ["node", node, kind] => Ok(Route::Node {
                node: node.parse()?,
                kind: token::decode(kind)?.into_owned(),
            }),
            ["node", node, "raft", channel] => {
                let node = node.parse()?;
                match RaftChannel::ALL
                    .into_iter()
                    .find(|known| known.token() == *channel)
                {
                    Some(channel) => Ok(Route::Raft { node, channel }),
                    None => Err(RouteError::Unknown {
                        subject: subject.to_owned(),
                    }),
                }
            }
            [namespace, "service", name] => Ok(Route::Service(address(namespace, name, None)?)),
            [namespace, "worker", name] => Ok(Route::Worker(address(namespace, name, None)?)),
            [namespace, "worker", name, key] => {
                Ok(Route::Worker(address(namespace, name, Some(key))?))
            }
            [namespace, "stream", name] => Ok(Route::Stream(address(namespace, name, None)?)),
            [namespace, "outbox", name] => Ok(Route::Outbox(address(namespace, name, None)?)),
            [namespace, "outbox", name, key] => {
                Ok(Route::Outbox(address(namespace, name, Some(key))?))
            }
            ["answer", shard, token] => Ok(Route::Answer {
                shard: shard.parse()?,
                token: token::decode(token)?.into_owned(),
            }),
            _ => Err(RouteError::Unknown {
                subject: subject.to_owned(),
            }),
        }
    }

    fn addressed(&self, family: &str, address: &Address) -> Subject {
        let namespace = token::encode(address.namespace().as_str());
        let name = token::encode(address.name());
        match address.key() {
            Some(key) => self.build(&format!(
                "{namespace}.{family}.{name}.{}",
                token::encode(key)
            )),
            None => self.build(&format!("{namespace}.{family}.{name}")),
        }
    }

    fn build(&self, rest: &str) -> Subject {
        Subject::trusted(format!("{}{rest}", self.prefix))
    }

    fn pattern(&self, rest: &str) -> Pattern {
        Pattern::new(&format!("{}{rest}", self.prefix)).expect("builders make valid patterns")
    }
}

fn address(namespace: &str, name: &str, key: Option<&str>) -> Result<Address, RouteError> {
    let namespace = Namespace::new(&token::decode(namespace)?)?;
    let key = key.map(token::decode).transpose()?;
    Ok(Address::new(namespace, token::decode(name)?, key)?)
}

#[cfg(test)]
mod tests;
