// Package rdb reads and writes values in the formats of Redis's RDB files, which DUMP and RESTORE use as well. It knows
// no commands, and not how KataKV stores values: those are in package command.
//
//	value, err := rdb.Parse(payload, maxBytes)
//
//	e := rdb.NewHash(1)
//	e.Text(field)
//	e.Text(value)
//	payload := e.Payload()
//
// [Reader] reads whole files, of Redis 2.4 to 8 and of Valkey:
//
//	r, err := rdb.NewReader(file, maxBytes)
//	record, err := r.Next() // until io.EOF
//
// [NewChunkReader] divides large collections into several records.
//
// A value that was parsed has the right form, but may still be one that no collection has, such as a set with a member
// twice.
//
// # Concurrency
//
// None: a value, an [Encoder] and a [Reader] belong to their caller.
package rdb
