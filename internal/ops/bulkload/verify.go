package bulkload

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
)

// maxDifferences is how many differences a Report describes. It counts all of them.
const maxDifferences = 20

// Report is the result of [Verify].
type Report struct {
	Progress
	// Missing and Different count records that an address does not have, or has with another value.
	Missing   int64 `json:"missing"`
	Different int64 `json:"different"`
	// Differences describes the first few of them.
	Differences []Difference `json:"differences,omitempty"`
}

// Difference is a record that is missing at an address, or has another value there.
type Difference struct {
	Line int64  `json:"line"`
	Key  string `json:"key"`
	Addr string `json:"addr"`
	// Problem is "missing", or names the first byte that differs.
	Problem string `json:"problem"`
}

// Verify reads every record of in back through every address, and compares the values byte for byte. The report has the
// differences. The error is for what could not be read, such as an address that did not answer within GiveUpAfter. Each
// record must have its own key: of several lines with the same key only the last one is stored.
func Verify(ctx context.Context, in io.Reader, config Config) (*Report, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	v := &verification{}
	progress, err := distribute(ctx, in, config, func(f *distributor, index int) worker {
		r := &reader{distributor: f, verification: v}
		for i := range config.Addrs {
			r.links = append(r.links, newLink(&f.config, config.Addrs[i:i+1], 0))
		}
		return r
	})
	v.mu.report.Progress = progress
	return &v.mu.report, err
}

// verification collects the results of all workers.
type verification struct {
	mu struct {
		sync.Mutex
		report Report
	}
}

// reader is a worker that reads batches back. It has a connection to each address.
type reader struct {
	distributor  *distributor
	links        []*link
	verification *verification
}

var wordGet, wordGetHash = []byte("GET"), []byte("HGETALL")

// sendRead buffers the command that reads a loaded record back for verification: HGETALL for a hash, JSON.GET for a
// document, and otherwise GET.
func sendRead(conn *client.Conn, r record) error {
	if r.fields != nil {
		return conn.SendBytes(wordGetHash, r.key)
	}
	if r.document {
		return conn.Send("JSON.GET", r.key)
	}
	return conn.SendBytes(wordGet, r.key)
}

func (r *reader) close() {
	for _, l := range r.links {
		l.close()
	}
}

// process verifies a batch of a bulk load: it reads the records back through every address, and then counts them as
// done.
func (r *reader) process(ctx context.Context, records batch) error {
	for _, l := range r.links {
		l.succeeded() // the time that other addresses took does not count
		if err := r.readThrough(ctx, l, records); err != nil {
			return err
		}
	}
	r.distributor.tracker.count(len(records))
	return nil
}

// readThrough verifies a batch through one address: it reads each record's key, and compares the value. After a broken
// connection or a temporary error it retries from the first record that has no answer. Any other error reply ends the
// run with that record's line.
func (r *reader) readThrough(ctx context.Context, l *link, records batch) error {
	for len(records) > 0 {
		var refused error
		read, err := l.exchange(ctx, records, sendRead,
			func(record record, value client.Value, err error) bool {
				if refused = err; err == nil {
					r.verification.compare(l.addr(), record, value)
				}
				return err == nil
			})
		if read > 0 {
			l.succeeded()
			records = records[read:]
		}
		switch {
		case err == nil && refused == nil:
			continue
		case refused == nil:
			refused = err
		case !retryable[prefixOf(refused)]:
			return &LineError{Line: records[0].line, Err: explain(l.addr(), refused)}
		}
		r.distributor.tracker.retry(len(records), refused)
		if err := l.failed(ctx, refused); err != nil {
			return err
		}
	}
	return nil
}

// compare compares the value that addr returned with the input's record. It counts a missing or different value in the
// report, and describes the first maxDifferences. A missing key whose expiry has passed is no difference.
func (v *verification) compare(addr string, r record, value client.Value) {
	problem, missing := "", value.IsNull()
	if r.fields != nil {
		problem, missing = describeHash(r.fields, value.Elems), len(value.Elems) == 0
	} else if value.Kind != client.KindBulk || !bytes.Equal(value.Bytes, r.value) {
		problem = describe(r.value, value.Bytes)
	}
	if problem == "" || missing && r.expires != nil && !clock.Wall().Before(*r.expires) {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	report := &v.mu.report
	if missing {
		problem = "missing"
		report.Missing++
	} else {
		report.Different++
	}
	if len(report.Differences) < maxDifferences {
		report.Differences = append(report.Differences,
			Difference{Line: r.line, Key: string(r.key), Addr: addr, Problem: problem})
	}
}

// describe says how two values differ.
func describe(want, got []byte) string {
	at := 0
	for at < len(want) && at < len(got) && want[at] == got[at] {
		at++
	}
	return fmt.Sprintf("%d bytes instead of %d, which differ from byte %d on", len(got), len(want), at)
}
