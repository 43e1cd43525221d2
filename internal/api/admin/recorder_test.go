package admin

import (
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestRecorderKeepsAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r recorder
		var counters reading
		stop := make(chan struct{})
		defer close(stop)
		go r.run(func() reading {
			counters.at = time.Now()
			counters.CPU += time.Second
			counters.reads.Count += 500
			counters.Errors = (counters.Errors + 10) % 1000 // CONFIG RESETSTAT
			return counters
		}, stop)
		time.Sleep(3 * time.Hour)
		synctest.Wait()
		points := r.last(2 * time.Hour)
		if len(points) != 720 || points[719].Time != time.Now().Unix() || len(r.last(time.Minute)) != 12 {
			t.Fatalf("got %d points", len(points))
		}
		for _, p := range points {
			if p.OpsPerSecond != 100 || p.CPUCores != 0.2 || p.ErrorsPerSecond != 2 && p.ErrorsPerSecond != 0 {
				t.Fatalf("got %+v", p)
			}
		}
	})
}

func TestHistoryQuery(t *testing.T) {
	for text, valid := range map[string]bool{
		"": true, "node=1&node=2&last=10m": true, "last=-1m": false, "last=2h": false, "last=x": false, "node=n1": false,
		strings.Repeat("node=1&", maxHistoryNodes+1): false,
	} {
		query, _ := url.ParseQuery(text)
		if _, _, err := parseHistoryQuery(query, 1); (err == nil) != valid {
			t.Errorf("%q: got %v", text, err)
		}
	}
}
