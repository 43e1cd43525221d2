package internode_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

func TestShardStatusRoundTrip(t *testing.T) {
	for _, want := range []internode.ShardStatus{
		{Configured: 1, Voters: []katakv.ReplicaID{1}},
		{Voters: []katakv.ReplicaID{1, 2, 7}, Learners: []katakv.ReplicaID{8, 9}, Ready: []katakv.ReplicaID{9}},
	} {
		reply := want.Reply()
		decoded, _, err := command.DecodeReply(command.AppendReply(nil, &reply))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := internode.DecodeShardStatus(&decoded); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
}

func TestShardStatusRefusesOtherReplies(t *testing.T) {
	good := (&internode.ShardStatus{Voters: []katakv.ReplicaID{1}}).Reply()
	short, flat, wrong := good, good, good
	short.Array = good.Array[:3]
	flat.Array = []command.Reply{good.Array[0], command.IntReply(1), good.Array[2], good.Array[3]}
	wrong.Array = []command.Reply{good.Array[0], {Kind: command.ReplyArray, Array: []command.Reply{command.IntReply(0)}}, good.Array[2], good.Array[3]}
	for _, bad := range []command.Reply{command.OKReply(), short, flat, wrong} {
		if s, err := internode.DecodeShardStatus(&bad); !errors.Is(err, command.ErrMalformed) {
			t.Errorf("%+v: got %+v, %v; want an error", bad, s, err)
		}
	}
}
