//! Generates the messages and the gRPC service from the project's `proto/` directory.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let directory = "../../../../proto";
    println!("cargo:rerun-if-changed={directory}");
    let schemas = ["raft_service.proto", "peer.proto", "session_state.proto"];
    let files = protox::compile(schemas, [directory])?;
    tonic_build::configure().include_file("proto.rs").compile_fds(files)?;
    Ok(())
}
