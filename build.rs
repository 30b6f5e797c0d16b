//! Compiles every `proto/*.proto` with protox (no `protoc` needed) and keeps the descriptor set for reflection.

use std::error::Error;
use std::path::PathBuf;
use std::{env, fs};

fn main() -> Result<(), Box<dyn Error>> {
    let mut files: Vec<PathBuf> =
        fs::read_dir("proto")?.map(|entry| entry.map(|entry| entry.path())).collect::<Result<_, _>>()?;
    files.retain(|path| path.extension().is_some_and(|extension| extension == "proto"));
    files.sort();
    // Not the folder, whose tests would rebuild every package. A new .proto comes with a change of `lib.rs`, or is imported by another.
    println!("cargo:rerun-if-changed=proto/lib.rs");
    for file in &files {
        println!("cargo:rerun-if-changed={}", file.display());
    }

    let mut descriptors = protox::compile(&files, ["proto"])?;
    let out_dir = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out_dir.join("descriptors.bin"), prost::Message::encode_to_vec(&descriptors))?;
    // Released programs build `Prepare` by a literal without its deprecated fields, so these get no fields in Rust. They are
    // the last ones, because comments are attached to fields by index.
    let agent = descriptors.file.iter_mut().filter(|file| file.name() == "agent.proto");
    let messages = agent.flat_map(|file| &mut file.message_type);
    for prepare in messages.filter(|message| message.name() == "Prepare") {
        prepare.field.retain(|field| !["arguments", "seed", "name"].contains(&field.name()));
    }
    // `bytes` fields become `Bytes`: a decoded payload is a slice of the receive buffer, not a copy.
    tonic_prost_build::configure()
        .bytes(".")
        .codec_path("crate::codec::SmallBufferCodec")
        .compile_fds(descriptors)?;
    Ok(())
}
