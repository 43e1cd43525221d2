// Package block verifies the parts of a mapped file that are being read.
//
// The kernel can drop a page of a mapped file and read it from the disk again without notice. So a block counts as
// verified only within one [Epoch], and the owner of the files starts a new epoch whenever that may have happened.
//
// The checksums of the blocks are not stored. They are the intermediate values of the CRC-32C of the whole data, which
// has to be computed before the first use anyway.
//
// # Concurrency
//
// Any goroutine may use a [Checker] or advance an Epoch.
package block
