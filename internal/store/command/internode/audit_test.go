package internode_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	_ "github.com/katakv/katakv/internal/store/command/catalog"
	"github.com/katakv/katakv/internal/store/command/internode"
)

func TestAuditReportRoundTrip(t *testing.T) {
	for _, want := range []internode.AuditReport{
		{Voters: []katakv.ReplicaID{1}},
		{Index: 9, Voters: []katakv.ReplicaID{1, 2, 7}, Sums: []internode.AuditSum{{Replica: 1, Sum: 5}, {Replica: 7, Sum: 1<<64 - 1}}},
		{Index: 9, Voters: []katakv.ReplicaID{1, 2}, Sums: []internode.AuditSum{{Replica: 1}, {Replica: 2, DamagedIndexes: true}}},
	} {
		reply := want.Reply()
		decoded, _, err := command.DecodeReply(command.AppendReply(nil, &reply))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := internode.DecodeAuditReport(&decoded); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
}

func TestAuditReportRefusesOtherReplies(t *testing.T) {
	good := (&internode.AuditReport{Voters: []katakv.ReplicaID{1}, Sums: []internode.AuditSum{{Replica: 1}}}).Reply()
	short, odd, flat := good, good, good
	short.Array = good.Array[:3]
	odd.Array = []command.Reply{good.Array[0], good.Array[1], good.Array[2], {Kind: command.ReplyArray}}
	flat.Array = []command.Reply{good.Array[0], command.IntReply(1), good.Array[2], good.Array[3]}
	for _, bad := range []command.Reply{command.OKReply(), short, odd, flat} {
		if a, err := internode.DecodeAuditReport(&bad); !errors.Is(err, command.ErrMalformed) {
			t.Errorf("%+v: got %+v, %v; want an error", bad, a, err)
		}
	}
}

func TestVerdict(t *testing.T) {
	// Checksums of the voters 1, 2, ... in turn; zero: none yet.
	for _, test := range []struct {
		name string
		sums []uint64
		want internode.Verdict
	}{
		{"all agree", []uint64{7, 7, 7}, internode.Verdict{Complete: true}},
		{"the first differs", []uint64{8, 7, 7}, internode.Verdict{Complete: true, Differ: []katakv.ReplicaID{1}}},
		{"a majority has answered", []uint64{7, 0, 7}, internode.Verdict{}},
		{"one has answered", []uint64{7, 0, 0}, internode.Verdict{}},
		{"nobody knows yet", []uint64{7, 8, 0}, internode.Verdict{}},
		{"two of five differ from each other", []uint64{7, 8, 7, 9, 7}, internode.Verdict{Complete: true, Differ: []katakv.ReplicaID{2, 4}}},
		{"two of five have not answered", []uint64{7, 8, 0, 0, 7}, internode.Verdict{}},
		{"all differ", []uint64{7, 8, 9}, internode.Verdict{Complete: true, Undecided: true}},
		{"one of two", []uint64{7, 8}, internode.Verdict{Complete: true, Undecided: true}},
		{"two of four", []uint64{7, 7, 8, 8}, internode.Verdict{Complete: true, Undecided: true}},
		{"it cannot be decided any more", []uint64{7, 8, 9, 6, 0}, internode.Verdict{Undecided: true}},
		{"alone", []uint64{7}, internode.Verdict{Complete: true}},
	} {
		report := internode.AuditReport{Index: 3}
		for i, sum := range test.sums {
			id := katakv.ReplicaID(i + 1)
			report.Voters = append(report.Voters, id)
			if sum != 0 {
				report.Sums = append(report.Sums, internode.AuditSum{Replica: id, Sum: sum})
			}
		}
		if got := report.Verdict(); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: got %+v, want %+v", test.name, got, test.want)
		}
	}
}

func TestAuditOperations(t *testing.T) {
	for _, tt := range []struct {
		op           command.Operation
		begins, asks bool
	}{
		{internode.AskAudit(3), true, false},
		{internode.AskAuditReport(3), false, true},
		{internode.AskShardStatus(3), false, false},
	} {
		if begins, asks := internode.IsAudit(&tt.op), internode.AsksAudit(&tt.op); begins != tt.begins || asks != tt.asks {
			t.Errorf("%s: begins an audit %v, asks for its report %v", tt.op.Spec.Name, begins, asks)
		}
	}
}
