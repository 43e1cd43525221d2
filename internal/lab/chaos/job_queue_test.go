package chaos

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/base/resp/resptest"
)

// fakeShop is a store of lists, and of scores. It loses, or gives twice, one element in fifty if it is sick.
type fakeShop struct {
	sync.Mutex
	lists               map[string][]string
	scores              map[string]int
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
	switch key := text[1]; text[0] {
	case "SELECT":
		w.SimpleString("OK")
	case "LPUSH":
		f.lists[key] = slices.Insert(f.lists[key], 0, text[2])
		w.Int(int64(len(f.lists[key])))
	case "LLEN":
		w.Int(int64(len(f.lists[key])))
	case "BLMOVE":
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
	case "ZINCRBY":
		f.scores[text[3]]++
		w.BulkString(strconv.Itoa(f.scores[text[3]]))
	case "ZSCORE":
		if f.scores[text[2]] == 0 {
			w.Null()
			break
		}
		w.BulkString(strconv.Itoa(f.scores[text[2]]))
	}
	return true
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
			f.lists, f.scores = map[string][]string{}, map[string]int{}
			addr := resptest.Serve(t, func() resptest.Answer { return f.answer }).Addr().String()
			s := newJobQueue(0)
			tasks := []task{&producerTask{queue: s}}
			for i := range workersPerQueue {
				tasks = append(tasks, newWorkerTask(s, i))
			}
			var errands []*taskClient
			for i, t := range tasks {
				errands = append(errands, &taskClient{addrs: []string{addr}, tally: newTally(), task: t, rng: rand.New(rand.NewPCG(1, uint64(i)))})
			}
			for range 200 {
				for _, e := range errands {
					if err := e.connect(t.Context()); err != nil {
						t.Fatal(err)
					}
					if err := e.task.step(t.Context(), e); err != nil {
						t.Fatal(err)
					}
				}
			}
			for _, e := range errands {
				e.disconnect()
			}
			wantViolation(t, s.checkFinal(t.Context(), addr), test.want)
			if done := len(s.mu.scores); done < 150 {
				t.Errorf("%d jobs were done", done)
			}
		})
	}
}
