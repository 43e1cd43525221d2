package kv

import (
	"bytes"
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

var errNoMeta = &katakv.Error{Code: katakv.CodeInvalid, Message: "only the meta shard holds the cluster map"}

var encodedBarrier = placement.EncodeChange(placement.Barrier())

// ChangeMap implements [internode.Shard]. On the meta shard, it applies an encoded change to the cluster map and
// replies with the map's epoch. The Raft entry holds the whole new map, so that other replicas need not compute it.
func (it internodeTx) ChangeMap(change []byte) command.Reply {
	t := it.tx
	if t.shard.shard != katakv.MetaShard {
		return command.ErrorReply(errNoMeta)
	}
	key := layout.MetaKey(katakv.MetaShard, layout.SubMap)
	encoded, present := t.read.view.raw(key)
	if !present {
		return command.ErrorReply(katakv.Errorf(katakv.CodeInvalid, "there is no cluster map yet"))
	}
	next, epoch, refusal, err := changedMap(encoded, change)
	switch {
	case err != nil:
		t.fail(err, "change the cluster map")
	case refusal != nil:
		return command.ErrorReply(refusal)
	case next != nil:
		t.eval.pending.set(key, next)
	}
	return command.IntReply(int64(epoch))
}

// changedMap applies an encoded change to an encoded cluster map. next is nil if the map needs no change, perhaps
// because an earlier attempt has succeeded. Either way, the map of epoch contains the change. refusal rejects an
// invalid change, whereas err means that the stored map is corrupt.
func changedMap(encoded, change []byte) (next []byte, epoch katakv.Epoch, refusal *katakv.Error, err error) {
	if bytes.Equal(change, encodedBarrier) { // a no-op for a linearizable read of the map: avoid decoding it
		epoch, err = placement.DecodeEpoch(encoded)
		return nil, epoch, nil, err
	}
	old, err := placement.Decode(encoded)
	if err != nil {
		return nil, 0, nil, err
	}
	step, err := placement.DecodeChange(change)
	if err != nil {
		return nil, 0, katakv.Errorf(katakv.CodeInvalid, "%v", err), nil
	}
	m, err := old.Apply(step)
	switch {
	case errors.Is(err, placement.ErrNoChange):
		return nil, old.Epoch, nil, nil
	case err != nil:
		return nil, 0, old.Refusal(err), nil
	}
	return m.Encode(), m.Epoch, nil, nil
}
