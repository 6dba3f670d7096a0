/**
 * Layout of a bbolt database (format version 2), the storage engine of etcd. The file is an array
 * of pages that form one B+ tree per bucket. A root tree maps bucket names to their root pages.
 * Integers are little-endian, as on every platform that etcd supports except s390x.
 *
 * | structure | fields, with sizes in bytes |
 * |---|---|
 * | page header | ID 8, type 2, element count 2, overflow pages 4 |
 * | branch element | key offset 4, key size 4, child page 8 |
 * | leaf element | flags 4, key offset 4, key size 4, value size 4 |
 * | bucket value | root page 8, sequence 8; a leaf page follows inline if the root is 0 |
 *
 * Offsets count from the start of their element, and a value follows its key.
 *
 * @module
 */

/** First field of a meta page. */
export const MAGIC = 0xed0cdaed;
/** File format version. */
export const VERSION = 2;

/** Values of the type in a page header. */
export const PageType = { branch: 1, leaf: 2, meta: 4 } as const;

/** Leaf element flag: the value is a bucket. */
export const BUCKET_FLAG = 1;

/** Size of a page header. */
export const HEADER_BYTES = 16;
/** Size of a branch or leaf element. */
export const ELEMENT_BYTES = 16;
/** Size of a bucket value without an inline page. */
export const BUCKET_BYTES = 16;

/** Offsets of the fields of the two meta pages, 0 and 1. */
export const META = {
  magic: 16,
  version: 20,
  pageBytes: 24,
  root: 32,
  freelist: 48,
  pageCount: 56,
  transaction: 64,
  checksum: 72,
  end: 80,
} as const;

/** Returns the checksum of a meta page: FNV-1a-64 of its fields. */
export function metaChecksum(page: Uint8Array): bigint {
  return page.subarray(META.magic, META.checksum).reduce(
    (hash, byte) => BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n),
    0xcbf29ce484222325n,
  );
}
