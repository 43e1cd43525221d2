package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// These methods of [command.Tx], and of the interfaces that extend it, only choose the reader or the writer.

func (t *tx) Find(key []byte) command.KeyInfo { return t.read.Find(key) }

func (t *tx) Exists(key []byte) bool { return t.read.Exists(key) }

func (t *tx) Read(key []byte, from, to int) []byte { return t.read.Read(key, from, to) }

func (t *tx) Peek(key []byte, from, to int) []byte { return t.read.Peek(key, from, to) }

func (t *tx) Used(key []byte) (idle int64, frequency uint8, known bool) { return t.read.Used(key) }

func (t *tx) Touch(key []byte) { t.read.Touch(key) }

func (t *tx) Walk(w command.Walk, visit func(s katakv.Slot, key []byte, v command.KeyInfo) bool) (next int) {
	return t.read.Walk(w, visit)
}

func (t *tx) SampleKey(w command.Walk) (s keyspace.Sample) { return t.read.SampleKey(w) }

func (t *tx) ScanBuffer() *keyspace.ScanBuffer { return t.read.ScanBuffer() }

func (t *tx) OwnWrite(key []byte) (now command.KeyInfo, written bool) {
	return t.read.OwnWrite(key)
}

func (t *tx) WalkOwnWrites(w command.Walk, visit func(s katakv.Slot, key []byte, v command.KeyInfo) bool) {
	t.read.WalkOwnWrites(w, visit)
}

func (t *tx) Set(key, value []byte, expireAt int64) katakv.Revision {
	return t.write.Set(key, value, expireAt)
}

func (t *tx) Expire(key []byte, expireAt int64) { t.write.Expire(key, expireAt) }

func (t *tx) Write(key []byte, at int, data []byte) { t.write.Write(key, at, data) }

func (t *tx) Delete(key []byte) { t.write.Delete(key) }

func (t *tx) Copy(from, to []byte) { t.write.Copy(from, to) }

func (t *tx) Move(from, to []byte) { t.write.Move(from, to) }

func (t *tx) Transfer(from []byte, database uint8, to []byte, move bool) {
	t.write.Transfer(from, database, to, move)
}

func (t *tx) Event(class keyevent.Classes, name string, key []byte) {
	t.write.Event(class, name, key)
}

func (t *tx) Flush(w command.Walk, all bool) (next int) { return t.write.Flush(w, all) }
