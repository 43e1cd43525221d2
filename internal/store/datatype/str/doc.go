// Package str is the string type, with the bitmaps and HyperLogLogs that are stored in strings.
//
// # Paged strings
//
// SET stores a string in its record or in chunks of 32 KiB, which are the fastest to read. But entries log effects, so
// SETBIT would log a chunk, EXPIRE the whole value, and a sparse bitmap all its zeros. A change that would rewrite more
// than 4 KiB and more than four times its own size therefore makes the string paged. Its chunks then never change:
// changes go into pages of 1 KiB that overlay them, and zeros are not stored. A second TTL moves a string of more than
// 4 KiB out of its record. long_string.go in packages kv and layout implements this.
//
// Reading a whole string that consists of pages takes about twice the CPU time. A changed part is stored twice, until
// SET or DEL replaces the string. While the change feed is on, strings of up to 32 KiB stay in their records, or return
// there with their next change, because its events carry the value.
//
// Smaller chunks for all strings would slow down GET and SET of large values, which are more common. Logging the
// command instead of its effect would make followers read the disk when they apply it.
//
// # Concurrency
//
// Package state is immutable after initialization.
package str
