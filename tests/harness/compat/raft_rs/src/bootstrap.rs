//! The "Bootstrap" section of `docs/contributing/peer-protocol.md`, for an initial node.

use crate::proto::{peer_request::Request, BootstrapDisk, BootstrapReport};
use crate::{transport, Node, Result, TICK};
use std::collections::BTreeMap;

/// Returns the cluster identity, which is empty until bootstrap is complete.
pub fn identity(report: &BootstrapReport) -> String {
    if !report.complete {
        return String::new();
    }
    let ids = report.disks.iter().map(|disk| u128::from_str_radix(&disk.disk_id, 16).unwrap());
    format!("{:032x}", ids.fold(0, |sum, id| sum ^ id))
}

/// Polls the other initial nodes until bootstrap is complete.
pub async fn run(node: &Node) -> Result<()> {
    let mut own = node.member().store().bootstrap.clone();
    let mut responses = BTreeMap::new();
    while !own.complete {
        tokio::time::sleep(TICK).await;
        for to in node.others() {
            if let Ok(report) = transport::ask(node, to, Request::Bootstrap(own.clone())).await {
                responses.insert(to, report);
            }
        }
        advance(node.id, &mut own, &responses)?;
        let mut member = node.member();
        member.store().bootstrap = own.clone();
        member.store().sync()?;
    }
    Ok(())
}

fn advance(
    id: u64,
    own: &mut BootstrapReport,
    responses: &BTreeMap<u64, BootstrapReport>,
) -> Result<()> {
    if let Some(report) = responses.values().find(|report| report.complete) {
        if !report.disks.contains(&BootstrapDisk { node_id: id, disk_id: own.disk_id.clone() }) {
            return Err(
                "the cluster was bootstrapped with another disk: replace this member".into()
            );
        }
        own.disks = report.disks.clone();
        own.complete = true;
        return Ok(());
    }
    let matching = responses
        .values()
        .filter(|report| report.initial_nodes == own.initial_nodes && report.origin == own.origin);
    if matching.count() + 1 == own.initial_nodes.len() {
        let disk = |&node_id: &u64| BootstrapDisk {
            node_id,
            disk_id: responses.get(&node_id).unwrap_or(own).disk_id.clone(),
        };
        own.disks = own.initial_nodes.iter().map(disk).collect();
        own.complete = responses.values().all(|report| report.disks == own.disks);
    }
    Ok(())
}
