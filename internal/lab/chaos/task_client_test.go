package chaos

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/testbed/resptest"
)

// fakeShop is a store of lists for one client at a time. It loses, or gives twice, one element in fifty if it is sick.
type fakeShop struct {
	sync.Mutex
	lists               map[string][]string
	queued              [][]string // not nil after MULTI
	moves               int
	losesJobs, twoTimes bool
}

func (f *fakeShop) answer(w *resp.Writer, args [][]byte) bool {
	f.Lock()
	defer f.Unlock()
	text := make([]string, len(args))
	for i := range args {
		text[i] = string(args[i])
	}
	if text[0] == "KATA" { // no answer is lost here
		text = text[3:]
	}
	switch {
	case text[0] == "MULTI":
		f.queued = [][]string{}
		w.SimpleString("OK")
	case text[0] == "EXEC":
		w.ArrayHeader(len(f.queued))
		for _, command := range f.queued {
			f.execute(w, command)
		}
		f.queued = nil
	case f.queued != nil:
		f.queued = append(f.queued, text)
		w.SimpleString("QUEUED")
	default:
		f.execute(w, text)
	}
	return true
}

func (f *fakeShop) execute(w *resp.Writer, text []string) {
	switch key := text[1]; strings.ToUpper(text[0]) {
	case "EVAL":
		if strings.Contains(text[1], "error(") {
			w.Error("ERR no")
			break
		}
		f.execute(w, append([]string{"LPUSH"}, text[3:]...))
	case "TYPE":
		w.SimpleString("list")
	case "SELECT":
		w.SimpleString("OK")
	case "LPUSH":
		f.lists[key] = slices.Insert(f.lists[key], 0, text[2])
		w.Int(int64(len(f.lists[key])))
	case "LLEN":
		w.Int(int64(len(f.lists[key])))
	case "BLMOVE", "BRPOPLPUSH":
		last := len(f.lists[key]) - 1
		if last < 0 {
			w.Null()
			break
		}
		job := f.lists[key][last]
		if f.moves++; f.moves%50 != 0 || !f.twoTimes {
			f.lists[key] = f.lists[key][:last]
		}
		if f.moves%50 == 0 && f.losesJobs {
			w.Null()
			break
		}
		f.lists[text[2]] = append(f.lists[text[2]], job)
		w.BulkString(job)
	case "LREM":
		at := slices.Index(f.lists[key], text[3])
		f.lists[key] = slices.Delete(f.lists[key], at, at+1)
		w.Int(1)
	case "LRANGE":
		w.ArrayHeader(len(f.lists[key]))
		for _, job := range f.lists[key] {
			w.BulkString(job)
		}
	}
}

func TestWorkshopSeesWhatBecomesOfJobs(t *testing.T) {
	for _, test := range []struct {
		name string
		shop *fakeShop
		want string
	}{
		{"sound", &fakeShop{}, ""},
		{"loses jobs", &fakeShop{losesJobs: true}, "is lost"},
		{"gives jobs twice", &fakeShop{twoTimes: true}, "given twice"},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := test.shop
			f.lists = map[string][]string{}
			addr := resptest.Serve(t, func() resptest.Answer { return f.answer }).Addr().String()
			queue, actions := newJobQueue()
			s, tally := &sharedData{workload: queue}, newTally()
			var tasks []*taskClient
			for i, action := range actions {
				e := s.newClient([]string{addr}, i, 1, tally)
				e.action, e.retryPercent = action, 50
				tasks = append(tasks, e)
				defer e.disconnect()
			}
			for range 200 {
				for _, e := range tasks {
					if e.step(); e.failed {
						t.Fatal(tally.failures())
					}
				}
			}
			if err := s.checkFinal(t.Context(), addr, tally); err != nil {
				t.Fatal(err)
			}
			if found := strings.Join(tally.violations(), "\n"); (found == "") != (test.want == "") || !strings.Contains(found, test.want) {
				t.Errorf("got %q, want %q", found, test.want)
			}
			f.Lock()
			defer f.Unlock()
			if f.moves < 150 {
				t.Errorf("%d jobs were done", f.moves)
			}
		})
	}
}

// TestTaskOutcome checks the outcome of a transaction whose connection breaks once, at some command.
func TestTaskOutcome(t *testing.T) {
	for _, test := range []struct {
		breaksAt  string
		retryable bool
		want      katakv.Outcome
	}{
		{"second", false, katakv.OutcomeNotApplied},
		{"EXEC", false, katakv.OutcomeUnknown},
		{"EXEC", true, katakv.OutcomeApplied},
	} {
		var broken atomic.Bool
		addr := resptest.Serve(t, func() resptest.Answer {
			return func(w *resp.Writer, args [][]byte) bool {
				if string(args[len(args)-1]) == test.breaksAt && !broken.Swap(true) {
					return false
				}
				w.SimpleString("OK")
				return true
			}
		}).Addr().String()
		e := new(sharedData).newClient([]string{addr}, 0, 1, newTally())
		e.retryPercent = 100
		got := e.execute(workload.Request{Commands: []workload.Command{{"first"}, {"second"}}, Retryable: test.retryable})
		e.disconnect()
		if got.Outcome != test.want || (got.Return == check.Never) != (test.want == katakv.OutcomeUnknown) {
			t.Errorf("%+v: got %+v", test, got)
		}
	}
}
