package placement

import (
	"math"
	"slices"

	"github.com/katakv/katakv"
)

const (
	// ReadingsPerWindow is how many readings of [Usage] count the same operation.
	ReadingsPerWindow = 6
	// recentReadings is one more, so that a short burst is not in all of them.
	recentReadings = ReadingsPerWindow + 1
	// historyWindows is how many readings without common operations are kept: ten minutes.
	historyWindows = 20
	// minNoiseSteps is how many differences between windows tell noise from a lasting change, which causes two.
	minNoiseSteps = 5
	// settlingReadings is for how long leaders count as settling after a change: the history is renewed twice.
	settlingReadings = 2 * historyWindows * ReadingsPerWindow
)

// LoadHistory remembers the throughput of each data shard, for [PlanLeadersByLoad]. The zero value is ready to use.
type LoadHistory struct {
	readings int
	shards   map[katakv.ShardID]*shardHistory
	total    float64 // of all shards at the last reading
	// calm counts the readings since the load began, or leaders were last changed.
	calm int
}

// shardHistory has the operations per second of one shard, the oldest first. Times before the first reading are zero.
type shardHistory struct {
	recent  [recentReadings]float64
	windows [historyWindows]float64
}

// Record adds a reading. A shard that is not measured, as during a failover, keeps its last rate.
func (h *LoadHistory) Record(m *Map, usage map[katakv.ShardID]Usage) {
	if h.shards == nil {
		h.shards = map[katakv.ShardID]*shardHistory{}
	}
	h.total = 0
	for _, id := range m.DataShards() {
		s := h.of(id)
		rate := s.recent[recentReadings-1]
		if u, measured := usage[id]; measured {
			rate = u.operations()
		}
		shift(s.recent[:], rate)
		if h.readings%ReadingsPerWindow == 0 {
			shift(s.windows[:], rate)
		}
		h.shards[id] = s
		h.total += rate
	}
	h.readings++
	h.calm++
	if !h.IsBusy() {
		h.calm = 0
	}
}

// RecordLeaderChange notes that leaders were changed, after which smaller gains are taken for a while.
func (h *LoadHistory) RecordLeaderChange() { h.calm = 0 }

// IsBusy reports whether the cluster had enough load at the last reading for [PlanLeadersByLoad] to consider it.
func (h *LoadHistory) IsBusy() bool { return h.total >= minBusyOperations }

// of returns the history of a shard, which is empty for an unknown one.
func (h *LoadHistory) of(id katakv.ShardID) *shardHistory {
	if s := h.shards[id]; s != nil {
		return s
	}
	return &shardHistory{}
}

// windowCount returns how many of each shard's windows have been recorded.
func (h *LoadHistory) windowCount() int {
	return min(historyWindows, (h.readings+ReadingsPerWindow-1)/ReadingsPerWindow)
}

// noise estimates the standard deviation of a shard's readings, or returns zero if there are too few. For normal noise,
// that is about the median difference between two readings. Unlike their variance, the median ignores a lasting change.
func (h *LoadHistory) noise(id katakv.ShardID) float64 {
	windows := h.of(id).windows[historyWindows-h.windowCount():]
	if len(windows) <= minNoiseSteps {
		return 0
	}
	steps := make([]float64, len(windows)-1)
	for i := range steps {
		steps[i] = math.Abs(windows[i+1] - windows[i])
	}
	slices.Sort(steps)
	return steps[len(steps)/2]
}

// shift drops the first value, and puts a new one last.
func shift(values []float64, value float64) {
	copy(values, values[1:])
	values[len(values)-1] = value
}

func mean(values []float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}
