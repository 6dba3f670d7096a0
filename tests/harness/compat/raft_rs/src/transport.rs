//! Client and server of `RaftService`, without TLS or snapshot resumption.

use crate::proto::raft_service_client::RaftServiceClient;
use crate::proto::raft_service_server::{RaftService, RaftServiceServer};
use crate::{bootstrap, proto::*, random_id, Node, Result, TICK};
use prost::Message;
use raft::SnapshotStatus;
use sha2::{Digest, Sha256};
use std::sync::Arc;
use tokio::sync::{mpsc, watch};
use tokio_stream::{wrappers::ReceiverStream, StreamExt};
use tonic::transport::{Channel, Server};
use tonic::{codegen::BoxStream, Request, Response, Status, Streaming};

const REGION_ID: u64 = 1;
const CHUNK_BYTES: usize = 64 * 1024;

type Rpc<T> = std::result::Result<T, Status>;

fn identity(node: &Node) -> String {
    bootstrap::identity(&node.member().store().bootstrap)
}

fn hello(node: &Node, to_node: u64) -> Option<Hello> {
    Some(Hello {
        protocol_version: 1,
        cluster_id: node.cluster.clone(),
        from_node: node.id,
        to_node,
        identity: identity(node),
        ..Default::default()
    })
}

async fn connect(node: &Node, to: u64) -> Result<RaftServiceClient<Channel>> {
    Ok(RaftServiceClient::connect(format!("http://{}", node.addresses[&to])).await?)
}

pub async fn ask<T: Message + Default>(
    node: &Node,
    to: u64,
    request: peer_request::Request,
) -> Result<T> {
    let body = PeerRequest { request: Some(request) }.encode_to_vec();
    let request = AskRequest { hello: hello(node, to), body, ..Default::default() };
    let response = connect(node, to).await?.ask(request).await?;
    Ok(T::decode(&response.get_ref().body[..])?)
}

/// Keeps a `Deliver` stream to a node open.
pub async fn dial(node: Arc<Node>, to: u64) {
    loop {
        // Failures are expected while the node is down or bootstrapping.
        let _ = deliver(&node, to).await;
        node.member().unreachable(to);
        tokio::time::sleep(TICK).await;
    }
}

async fn deliver(node: &Arc<Node>, to: u64) -> Result<()> {
    let (frames, stream) = mpsc::channel(1);
    frames.send(Frame { hello: hello(node, to), ..Default::default() }).await?;
    let mut client = connect(node, to).await?;
    let mut replies = client.deliver(ReceiverStream::new(stream)).await?.into_inner();
    let welcome = replies.message().await?.and_then(|reply| reply.welcome).ok_or("no welcome")?;
    let (queue, mut messages) = mpsc::channel(1024);
    node.member().queues.insert(to, queue);
    let (acknowledge, mut received) = watch::channel(0);
    tokio::spawn(async move {
        while let Ok(Some(reply)) = replies.message().await {
            acknowledge.send_replace(reply.received_bytes);
        }
    });
    let mut sent = 0;
    while let Some(message) = messages.recv().await {
        // Fails if the call has ended.
        received.has_changed()?;
        if message.msg_type() == eraftpb::MessageType::MsgSnapshot {
            let node = node.clone();
            tokio::spawn(async move {
                let status = send_snapshot(&node, message)
                    .await
                    .inspect_err(|error| eprintln!("snapshot to node {to} failed: {error}"))
                    .map_or(SnapshotStatus::Failure, |()| SnapshotStatus::Finish);
                node.member().core.report_snapshot(to, status);
            });
            continue;
        }
        received.wait_for(|bytes| fits(&welcome, sent - bytes)).await?;
        let message = Some(message);
        let messages = vec![RegionMessage { region_id: REGION_ID, message, ..Default::default() }];
        let frame = Frame { messages, ..Default::default() };
        sent += frame.encoded_len() as u64;
        frames.send(frame).await?;
    }
    Ok(())
}

fn fits(welcome: &Welcome, bytes_in_flight: u64) -> bool {
    welcome.window_bytes == 0 || bytes_in_flight < welcome.window_bytes
}

async fn send_snapshot(node: &Node, mut message: eraftpb::Message) -> Result<()> {
    let to = message.to;
    let data = std::mem::take(&mut message.snapshot.as_mut().unwrap().data);
    let transfer_id = random_id().into();
    let begin = Some(SnapshotBegin { transfer_id, region_id: REGION_ID, message: Some(message) });
    let (frames, stream) = mpsc::channel(2);
    frames.send(SnapshotFrame { hello: hello(node, to), ..Default::default() }).await?;
    frames.send(SnapshotFrame { begin, ..Default::default() }).await?;
    let mut client = connect(node, to).await?;
    let mut replies = client.send_snapshot(ReceiverStream::new(stream)).await?.into_inner();
    let welcome = next(&mut replies).await?.welcome.ok_or("no welcome")?;
    let mut stored = next(&mut replies).await?.stored_bytes;
    for (offset, data) in (0..).step_by(CHUNK_BYTES).zip(data.chunks(CHUNK_BYTES)) {
        while !fits(&welcome, offset + data.len() as u64 - stored) {
            stored = next(&mut replies).await?.stored_bytes;
        }
        let chunk = Some(SnapshotChunk { offset, data: data.into(), crc32: crc32fast::hash(data) });
        frames.send(SnapshotFrame { chunk, ..Default::default() }).await?;
    }
    frames.send(SnapshotFrame { end: Some(end_of(&data)), ..Default::default() }).await?;
    while !next(&mut replies).await?.done {}
    Ok(())
}

fn end_of(data: &[u8]) -> SnapshotEnd {
    SnapshotEnd { total_bytes: data.len() as u64, sha256: Sha256::digest(data).to_vec() }
}

async fn next<T>(stream: &mut Streaming<T>) -> Rpc<T> {
    stream.message().await?.ok_or_else(|| Status::aborted("the stream ended early"))
}

pub async fn serve(node: Arc<Node>) {
    let address = node.addresses[&node.id].parse().unwrap();
    let service = RaftServiceServer::new(Service(node));
    Server::builder().tcp_nodelay(true).add_service(service).serve(address).await.unwrap();
}

/// Panics on malformed input, so that a protocol violation by a peer fails the test.
struct Service(Arc<Node>);

impl Service {
    /// Checks a handshake. Only `Ask` is allowed before both sides have an identity.
    fn welcome(&self, hello: Option<Hello>, is_ask: bool) -> Rpc<Option<Welcome>> {
        let (node, hello) = (&self.0, hello.unwrap());
        assert_eq!(hello.protocol_version, 1);
        assert_eq!((&hello.cluster_id, hello.to_node), (&node.cluster, node.id));
        let identity = identity(node);
        if !identity.is_empty() && !hello.identity.is_empty() {
            assert_eq!(hello.identity, identity);
        } else if !is_ask {
            return Err(Status::failed_precondition("bootstrap is not complete"));
        }
        Ok(Some(Welcome { protocol_version: 1, node: node.id, ..Default::default() }))
    }
}

#[tonic::async_trait]
impl RaftService for Service {
    type DeliverStream = BoxStream<Reply>;
    type SendSnapshotStream = BoxStream<SnapshotReply>;

    async fn ask(&self, request: Request<AskRequest>) -> Rpc<Response<AskResponse>> {
        let AskRequest { hello, body, .. } = request.into_inner();
        self.welcome(hello, true)?;
        match PeerRequest::decode(&body[..]).unwrap().request {
            Some(peer_request::Request::Bootstrap(_)) => {
                let body = self.0.member().store().bootstrap.encode_to_vec();
                Ok(Response::new(AskResponse { body, ..Default::default() }))
            }
            _ => Err(Status::unimplemented("only bootstrap requests are supported")),
        }
    }

    async fn deliver(
        &self,
        request: Request<Streaming<Frame>>,
    ) -> Rpc<Response<Self::DeliverStream>> {
        let mut frames = request.into_inner();
        let welcome = self.welcome(next(&mut frames).await?.hello, false)?;
        let node = self.0.clone();
        // The welcome announces no window, so frames need no acknowledgement.
        let errors = frames.filter_map(move |frame| match frame {
            Ok(frame) => {
                for RegionMessage { region_id, message, .. } in frame.messages {
                    assert_eq!(region_id, REGION_ID);
                    node.member().step(message.unwrap());
                }
                None
            }
            Err(status) => Some(Err(status)),
        });
        let first = tokio_stream::once(Ok(Reply { welcome, ..Default::default() }));
        Ok(Response::new(Box::pin(first.chain(errors))))
    }

    async fn send_snapshot(
        &self,
        request: Request<Streaming<SnapshotFrame>>,
    ) -> Rpc<Response<Self::SendSnapshotStream>> {
        let mut frames = request.into_inner();
        let welcome = self.welcome(next(&mut frames).await?.hello, false)?;
        let node = self.0.clone();
        let (mut pending, mut data) = (None, vec![]);
        let replies = frames.map(move |frame| {
            let SnapshotFrame { begin, chunk, end, abort, .. } = frame?;
            if let Some(begin) = begin {
                pending = begin.message;
            } else if let Some(chunk) = chunk {
                assert_eq!(chunk.offset, data.len() as u64);
                assert_eq!(chunk.crc32, crc32fast::hash(&chunk.data));
                data.extend(chunk.data);
            } else if let Some(end) = &end {
                assert_eq!(end, &end_of(&data));
                let mut message = pending.take().unwrap();
                message.snapshot.as_mut().unwrap().data = data.clone();
                node.member().step(message);
            } else {
                return Err(Status::aborted(abort.unwrap()));
            }
            Ok(SnapshotReply {
                welcome: None,
                stored_bytes: data.len() as u64,
                done: end.is_some(),
            })
        });
        let first = tokio_stream::once(Ok(SnapshotReply { welcome, ..Default::default() }));
        Ok(Response::new(Box::pin(first.chain(replies))))
    }
}
