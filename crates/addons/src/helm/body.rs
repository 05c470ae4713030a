//! Reads a response body from a channel on the parser thread, and decompresses and counts it.

use std::io::{self, BufRead, BufReader, Read};

use flate2::bufread::MultiGzDecoder;

use tokio::sync::mpsc::Receiver;

/// The number of chunks buffered between the connection and the parser.
pub(super) const CHUNKS: usize = 4;

const GZIP: [u8; 2] = [0x1f, 0x8b];

/// A part of a body, or its end. If the channel closes without `End`, the body is truncated.
pub(super) enum Chunk {
    Bytes(Vec<u8>),
    End,
}

pub(super) struct ChannelBodyReader {
    chunks: Receiver<Chunk>,
    chunk: Vec<u8>,
    read: usize,
    ended: bool,
}

impl ChannelBodyReader {
    pub(super) fn new(chunks: Receiver<Chunk>) -> Self {
        Self {
            chunks,
            chunk: Vec::new(),
            read: 0,
            ended: false,
        }
    }
}

impl Read for ChannelBodyReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(buffer)?;
        self.consume(length);
        Ok(length)
    }
}

impl BufRead for ChannelBodyReader {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        while self.read >= self.chunk.len() && !self.ended {
            match self.chunks.blocking_recv() {
                Some(Chunk::Bytes(chunk)) => (self.chunk, self.read) = (chunk, 0),
                Some(Chunk::End) => self.ended = true,
                None => return Err(io::Error::other("the response ended too early")),
            }
        }
        Ok(self.chunk.get(self.read..).unwrap_or_default())
    }

    fn consume(&mut self, amount: usize) {
        self.read += amount;
    }
}

/// The bytes that were read to detect gzip, followed by the rest of the body.
type PeekedBody = io::Chain<io::Cursor<Vec<u8>>, ChannelBodyReader>;

enum BodyCompression {
    None(PeekedBody),
    Gzip(Box<MultiGzDecoder<BufReader<PeekedBody>>>),
}

/// A reader that decompresses the body if it starts with the gzip magic bytes, and enforces the size limit.
pub(super) struct DecompressingReader {
    packing: BodyCompression,
    bytes: u64,
    limit: u64,
}

impl DecompressingReader {
    /// # Errors
    ///
    /// If reading the first bytes of the body fails.
    pub(super) fn new(mut body: ChannelBodyReader, limit: u64) -> io::Result<Self> {
        let mut start = Vec::new();
        let mut head = body.by_ref().take(GZIP.len() as u64);
        head.read_to_end(&mut start)?;
        let packed = start == GZIP;
        let whole = io::Cursor::new(start).chain(body);
        let packing = if packed {
            BodyCompression::Gzip(Box::new(MultiGzDecoder::new(BufReader::new(whole))))
        } else {
            BodyCompression::None(whole)
        };
        Ok(Self {
            packing,
            bytes: 0,
            limit,
        })
    }

    pub(super) fn is_over_limit(&self) -> bool {
        self.bytes > self.limit
    }
}

impl Read for DecompressingReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = match &mut self.packing {
            BodyCompression::None(body) => body.read(buffer)?,
            BodyCompression::Gzip(decoder) => decoder.read(buffer)?,
        };
        self.bytes += length as u64;
        if self.is_over_limit() {
            return Err(io::Error::other("the document is too large"));
        }
        Ok(length)
    }
}
