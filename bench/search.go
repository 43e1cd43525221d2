package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/client"
)

// SearchOptions configure MeasureSearch.
type SearchOptions struct {
	PeersOptions
	Parts    []string // of hnsw, exact, text, tag and writes
	Fraction float64  // of each data set to use
	Builds   int      // how often each HNSW index is built
	Postgres string   // directory with initdb and a postgres that has pgvector
	Baseline string   // optional: an older katakv, which every part also measures
	Cache    string   // directory for the true nearest neighbors
}

const (
	searchIndex   = "bench"
	searchTop     = 10
	searchClients = 8
	searchTimeout = 5 * time.Minute
)

// MeasureSearch prints a table for each part of the search benchmark. Each system is one node.
func MeasureSearch(ctx context.Context, options SearchOptions, out io.Writer) error {
	parts := map[string]func(*searchRun, context.Context) error{
		"hnsw": (*searchRun).hnsw, "exact": (*searchRun).exact, "text": (*searchRun).text,
		"tag": (*searchRun).tag, "writes": (*searchRun).writes,
	}
	if options.Fraction < 0.02 || options.Fraction > 1 || options.Rounds < 1 || options.Builds < 1 {
		return errors.New("the fraction must be from 0.02 to 1, and rounds and builds at least 1")
	}
	var failures error
	for _, name := range options.Parts {
		if parts[name] == nil {
			return fmt.Errorf("unknown part %q: choose from hnsw, exact, text, tag and writes", name)
		}
		r := &searchRun{SearchOptions: options, out: out}
		_, _ = fmt.Fprintln(out)
		r.row(name, "system", "median (min to max)", "ratio to the first", "server CPU time")
		r.row("---", "---", "---", "---", "---")
		if err := parts[name](r, ctx); err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", name, err))
		}
		for _, cleanup := range slices.Backward(r.cleanups) {
			cleanup()
		}
	}
	return failures
}

// searchRun is one part of the benchmark, with the processes and files that it owns.
type searchRun struct {
	SearchOptions
	out      io.Writer
	cleanups []func()
}

func (r *searchRun) atEnd(cleanup func()) { r.cleanups = append(r.cleanups, cleanup) }

func (r *searchRun) scaled(n int) int { return int(float64(n) * r.Fraction) }

func (r *searchRun) row(cells ...string) {
	_, _ = fmt.Fprintf(r.out, "| %s |\n", strings.Join(cells, " | "))
}

func (r *searchRun) newDir() (string, error) {
	dir, remove, err := temporaryDir(r.Dir)
	if err == nil {
		r.atEnd(func() { _ = remove() })
	}
	return dir, err
}

// contender is one side of a comparison.
type contender struct {
	name   string
	server *system
	// request sends request number i on a worker's connection, and checks the reply.
	request func(worker, i int) error
	// indexed is set if the requests cause indexing, which must not spill over into the next measurement.
	indexed *searchNode
	// baseline is set if this is the older katakv. It follows the current one, with which it is compared.
	baseline bool
}

// throughput prints how many units per second each contender completes. They take turns.
func (r *searchRun) throughput(
	ctx context.Context, title string, clients int, unit string, unitsPerRequest float64, all ...contender,
) error {
	rates, costs, sent := make([][]float64, len(all)), make([][]float64, len(all)), make([]atomic.Int64, len(all))
	for range r.Rounds {
		for i, c := range all {
			if _, _, err := c.drive(ctx, clients, r.Warmup, &sent[i]); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			before, errBefore := c.server.processorTime()
			count, elapsed, err := c.drive(ctx, clients, r.Duration, &sent[i])
			if err == nil && c.indexed != nil {
				err = c.indexed.awaitIndex(ctx)
			}
			after, errAfter := c.server.processorTime()
			if err := errors.Join(err, errBefore, errAfter); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
			rates[i] = append(rates[i], count*unitsPerRequest/elapsed.Seconds())
			costs[i] = append(costs[i], float64((after-before).Microseconds())/count)
		}
	}
	for i, c := range all {
		name, ratio := c.name, ratioText(rates[i], rates[0])
		if c.baseline {
			name, ratio = name+", baseline", "the current build has "+ratioText(rates[i-1], rates[i])
		}
		r.row(fmt.Sprintf("%s; clients: %d", title, clients), name, medianText(rates[i], " "+unit),
			ratio, fmt.Sprintf("%.0f µs per request", newRange(costs[i]).Median))
	}
	return nil
}

// drive sends requests for a while. If they cause indexing, the time includes a search that sees them all.
func (c contender) drive(
	ctx context.Context, clients int, duration time.Duration, sent *atomic.Int64,
) (count float64, elapsed time.Duration, err error) {
	var group sync.WaitGroup
	begin, first, failures := time.Now(), sent.Load(), make([]error, clients)
	for worker := range clients {
		group.Go(func() {
			for failures[worker] == nil && time.Since(begin) < duration {
				failures[worker] = c.request(worker, int(sent.Add(1)))
			}
		})
	}
	group.Wait()
	if err = errors.Join(failures...); err == nil && c.indexed != nil {
		_, err = c.indexed.search(ctx, 0, "*", "LIMIT", 0, 0)
	}
	return float64(sent.Load() - first), time.Since(begin), err
}

func medianText(values []float64, unit string) string {
	r, digits := newRange(values), 2
	if r.Median >= 100 {
		digits = 0
	}
	return fmt.Sprintf("%.*f%s (%.*f to %.*f)", digits, r.Median, unit, digits, r.Min, digits, r.Max)
}

// ratioText compares values of the same round.
func ratioText(values, reference []float64) string {
	if slices.Equal(values, reference) {
		return ""
	}
	ratios := make([]float64, len(values))
	for i := range ratios {
		ratios[i] = values[i] / reference[i]
	}
	return medianText(ratios, "x")
}

// searchNode is a KataKV or Redis server, with a connection for each worker.
type searchNode struct {
	*system
	conns    []*client.Conn
	baseline bool // it runs the older katakv
}

// startNodes starts a node of the current build, and one of the baseline if there is any. It calls prepare for each.
func (r *searchRun) startNodes(
	ctx context.Context, clients int, prepare func(*searchNode) error, flags ...string,
) (nodes []*searchNode, err error) {
	binaries := []string{r.Binary}
	if r.Baseline != "" {
		binaries = append(binaries, r.Baseline)
	}
	for i, binary := range binaries {
		node, err := r.startNode(ctx, binary, clients, flags...)
		if err != nil {
			return nil, err
		}
		node.baseline = i > 0
		if err := prepare(node); err != nil {
			return nil, err
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

// contender returns the node as one side of a comparison.
func (n *searchNode) contender(name string, request func(worker, i int) error) contender {
	return contender{name: name, server: n.system, request: request, baseline: n.baseline}
}

func (r *searchRun) startNode(ctx context.Context, binary string, clients int, flags ...string) (*searchNode, error) {
	dir, err := r.newDir()
	if err != nil {
		return nil, err
	}
	s, err := startUp(ctx, exec.Command(binary, append([]string{"up", "--nodes", "1"}, flags...)...), dir)
	if err != nil {
		return nil, err
	}
	return r.connect(ctx, s, s.plain[0], clients)
}

func (r *searchRun) connect(ctx context.Context, s *system, addr string, clients int) (*searchNode, error) {
	r.atEnd(s.stop)
	if err := until(ctx, time.Minute, func() error { return redisSays(ctx, addr, []any{"PING"}, "PONG") }); err != nil {
		return nil, err
	}
	n := &searchNode{system: s}
	for range clients {
		conn, err := client.Dial(ctx, addr, client.Options{Timeout: searchTimeout})
		if err != nil {
			return nil, err
		}
		r.atEnd(func() { _ = conn.Close() })
		n.conns = append(n.conns, conn)
	}
	return n, nil
}

// do sends a command whose arguments contain no spaces.
func (n *searchNode) do(ctx context.Context, command string) (client.Value, error) {
	var args []any
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	return n.conns[0].Do(ctx, args...)
}

// pipeline sends count commands in batches.
func (n *searchNode) pipeline(ctx context.Context, worker, count int, command func(i int) []any) (err error) {
	const batch = 256
	conn := n.conns[worker]
	for i := 0; i < count && err == nil; i++ {
		if err = conn.Send(command(i)...); err != nil || conn.Pending() < batch && i < count-1 {
			continue
		}
		for err = conn.Flush(ctx); err == nil && conn.Pending() > 0; {
			_, err = conn.Receive(ctx)
		}
	}
	return err
}

// index creates the index, writes count hashes whose keys are their numbers, and waits until indexing is idle.
func (n *searchNode) index(ctx context.Context, schema string, count int, fields func(i int) []any) error {
	if _, err := n.do(ctx, "FT.CREATE "+searchIndex+" STOPWORDS 0 SCHEMA "+schema); err != nil {
		return err
	}
	hset := func(i int) []any { return append([]any{"HSET", i}, fields(i)...) }
	if err := n.pipeline(ctx, 0, count, hset); err != nil {
		return err
	}
	return n.awaitIndex(ctx)
}

func (n *searchNode) awaitIndex(ctx context.Context) error {
	return until(ctx, searchTimeout, func() error {
		info, err := n.do(ctx, "FT.INFO "+searchIndex)
		if err != nil {
			return err
		}
		for _, name := range []string{"indexing", "pending_merges"} {
			i := slices.IndexFunc(info.Elems, func(v client.Value) bool { return string(v.Bytes) == name })
			if i < 0 || info.Elems[i+1].Text() != "0" {
				return fmt.Errorf("FT.INFO does not report %s as 0", name)
			}
		}
		return nil
	})
}

// search returns the numbers of the documents found.
func (n *searchNode) search(ctx context.Context, worker int, query string, options ...any) ([]int, error) {
	args := append([]any{"FT.SEARCH", searchIndex, query, "NOCONTENT", "DIALECT", 2}, options...)
	reply, err := n.conns[worker].Do(ctx, args...)
	if err != nil {
		return nil, err
	}
	return documentNumbers(reply.Elems[1:])
}

func documentNumbers(keys []client.Value) (ids []int, err error) {
	ids = make([]int, len(keys))
	for i := 0; i < len(keys) && err == nil; i++ {
		ids[i], err = strconv.Atoi(keys[i].Text())
	}
	return ids, err
}

// fullPage passes on the error of a search, or reports that it found too little.
func fullPage(ids []int, err error) error {
	if err == nil && len(ids) != searchTop {
		return fmt.Errorf("got %d results, want %d", len(ids), searchTop)
	}
	return err
}
