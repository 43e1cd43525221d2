package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"
)

const (
	targetRecall = 0.95

	// All systems build their graphs with pgvector's defaults.
	graphM  = 16
	graphEF = 64
)

// knn is a query for the nearest images.
type knn struct {
	pixels   []byte
	filtered bool
	bucket   int
	ef       int // zero for a FLAT index
}

func (m images) query(i int, filtered bool, ef int) knn {
	i %= len(m.queries)
	return knn{m.queries[i], filtered, i % imageBuckets, ef}
}

// vectorStore is a system that has indexed the images.
type vectorStore struct {
	name    string
	server  *system
	cosine  bool               // vector sets have no other metric, so their recall is measured against it
	setEF   func(ef int) error // only if ef is a setting of the connection
	nearest func(ctx context.Context, worker int, q knn) ([]int, error)
	// baseline is [contender.baseline].
	baseline bool
}

func (r *searchRun) hnsw(ctx context.Context) error {
	data, err := readImages(r.scaled(imageCount))
	if err != nil {
		return err
	}
	pg, err := r.startPgvector(ctx, data)
	if err != nil {
		return err
	}
	redis, err := r.startVectorSet(ctx, data)
	if err != nil {
		return err
	}
	stores := []vectorStore{{name: "pgvector", server: &pg.system, setEF: pg.setEF, nearest: pg.nearest}}
	_, err = r.startNodes(ctx, searchClients, func(node *searchNode) error {
		stores = append(stores,
			vectorStore{name: "KataKV", server: node.system, nearest: node.nearest, baseline: node.baseline})
		return r.buildGraphs(ctx, data, pg, node)
	})
	if err != nil {
		return err
	}
	stores = append(stores,
		vectorStore{name: "Redis VSIM, cosine", server: redis.system, cosine: true, nearest: redis.similar})
	for i, title := range []string{"nearest 10", "nearest 10, filter keeps 1 %"} {
		all := make([]contender, len(stores))
		for j, store := range stores {
			if all[j], err = r.tune(ctx, store, data, i == 1); err != nil {
				return fmt.Errorf("%s: %w", store.name, err)
			}
		}
		for _, clients := range []int{1, searchClients} {
			if err := r.throughput(ctx, title, clients, "queries/s", 1, all...); err != nil {
				return err
			}
		}
	}
	return nil
}

// startPgvector stores the vectors inline, which is faster than the default. Adding 0 to the distance makes the
// filtered query use the B-tree instead of the graph.
func (r *searchRun) startPgvector(ctx context.Context, data images) (*postgres, error) {
	pg, err := r.startPostgres(ctx)
	if err != nil {
		return nil, err
	}
	err = pg.conns[0].execute(fmt.Sprintf(`BEGIN; CREATE EXTENSION vector;
		CREATE TABLE images (id int, bucket int, v vector(%d) STORAGE PLAIN); CREATE INDEX ON images (bucket);
		PREPARE put (vector, int) AS INSERT INTO images VALUES ($2, $2 %% %d, $1)`, imageDim, imageBuckets))
	for i := 0; i < len(data.stored) && err == nil; i++ {
		_, err = pg.conns[0].call("put", data.stored[i], i)
	}
	for _, sql := range []string{"COMMIT", "VACUUM ANALYZE images", "CHECKPOINT"} {
		if err == nil {
			err = pg.conns[0].execute(sql)
		}
	}
	if err != nil {
		return nil, err
	}
	return pg, pg.configure(fmt.Sprintf(`
		PREPARE nearest (vector, int) AS SELECT id FROM images ORDER BY v <-> $1 LIMIT %d;
		PREPARE filtered (vector, int) AS SELECT id FROM images WHERE bucket = $2 ORDER BY (v <-> $1) + 0 LIMIT %[1]d`,
		searchTop))
}

func (p *postgres) setEF(ef int) error { return p.configure(fmt.Sprint("SET hnsw.ef_search = ", ef)) }

func (p *postgres) nearest(_ context.Context, worker int, q knn) ([]int, error) {
	if q.filtered {
		return p.conns[worker].call("filtered", q.pixels, q.bucket)
	}
	return p.conns[worker].call("nearest", q.pixels, 0)
}

func (r *searchRun) startVectorSet(ctx context.Context, data images) (*searchNode, error) {
	dir, err := r.newDir()
	if err != nil {
		return nil, err
	}
	s, err := startRedis(ctx, r.Redis, "", dir, noCluster, 0)
	if err != nil {
		return nil, err
	}
	redis, err := r.connect(ctx, s, s.addrs[0], searchClients)
	if err != nil {
		return nil, err
	}
	return redis, r.timeLoad("Redis VADD, in memory", s, func() error {
		return redis.pipeline(ctx, 0, len(data.stored), func(i int) []any {
			return []any{
				"VADD", searchIndex, "FP32", redisVector(data.stored[i]), i, "M", graphM, "EF", graphEF,
				"SETATTR", fmt.Sprintf(`{"bucket":%d}`, i%imageBuckets),
			}
		})
	})
}

func (n *searchNode) similar(ctx context.Context, worker int, q knn) ([]int, error) {
	args := []any{"VSIM", searchIndex, "FP32", redisVector(q.pixels), "COUNT", searchTop, "EF", q.ef}
	if q.filtered {
		args = append(args, "FILTER", fmt.Sprint(".bucket == ", q.bucket), "FILTER-EF", 2*q.ef*imageBuckets)
	}
	reply, err := n.conns[worker].Do(ctx, args...)
	if err != nil {
		return nil, err
	}
	return documentNumbers(reply.Elems)
}

func (n *searchNode) nearest(ctx context.Context, worker int, q knn) ([]int, error) {
	filter, ef := "*", ""
	if q.filtered {
		filter = fmt.Sprintf("@bucket:{%d}", q.bucket)
	}
	if q.ef > 0 {
		ef = fmt.Sprint(" EF_RUNTIME ", q.ef)
	}
	return n.search(ctx, worker, fmt.Sprintf("%s=>[KNN %d @v $q%s]", filter, searchTop, ef),
		"SORTBY", "__v_score", "PARAMS", 2, "q", redisVector(q.pixels))
}

// timeLoad prints how long a server that has just started takes to load and index the images.
func (r *searchRun) timeLoad(name string, server *system, load func() error) error {
	begin := time.Now()
	if err := load(); err != nil {
		return err
	}
	cpu, err := server.processorTime()
	r.row("load and index, one run", name, fmt.Sprintf("%.1f s", time.Since(begin).Seconds()), "",
		fmt.Sprintf("%.1f s", cpu.Seconds()))
	return err
}

// buildGraphs loads KataKV, and then compares the time to index data that is already stored.
func (r *searchRun) buildGraphs(ctx context.Context, data images, pg *postgres, node *searchNode) error {
	schema := fmt.Sprintf("bucket TAG v VECTOR HNSW 10 TYPE FLOAT32 DIM %d DISTANCE_METRIC L2 M %d EF_CONSTRUCTION %d",
		imageDim, graphM, graphEF)
	load := func() error { return node.index(ctx, schema, len(data.stored), data.fields) }
	name := "KataKV"
	if node.baseline {
		name += ", baseline"
	}
	err := r.timeLoad(name, node.system, load)
	if err != nil {
		return err
	}
	var theirs, ours []float64
	for round := range r.Builds {
		if _, err = node.do(ctx, "FT.DROPINDEX "+searchIndex); err == nil && (round > 0 || node.baseline) {
			err = pg.conns[0].execute("DROP INDEX graph")
		}
		if err != nil {
			return err
		}
		begin := time.Now()
		if err := pg.conns[0].execute(fmt.Sprintf(`CREATE INDEX graph ON images USING hnsw (v vector_l2_ops)
			WITH (m = %d, ef_construction = %d)`, graphM, graphEF)); err != nil {
			return err
		}
		middle := time.Now()
		if err := node.index(ctx, schema, 0, nil); err != nil {
			return err
		}
		theirs, ours = append(theirs, middle.Sub(begin).Seconds()), append(ours, time.Since(middle).Seconds())
	}
	title := fmt.Sprintf("index %d stored vectors", len(data.stored))
	r.row(title, "pgvector", medianText(theirs, " s"), "", "")
	r.row(title, name, medianText(ours, " s"), ratioText(ours, theirs), "")
	return pg.conns[0].execute("CHECKPOINT")
}

// tune finds the smallest ef with which a store reaches the target recall.
func (r *searchRun) tune(ctx context.Context, store vectorStore, data images, filtered bool) (contender, error) {
	truth, err := data.truth(r.Cache, filtered, store.cosine)
	if err != nil {
		return contender{}, err
	}
	for ef := searchTop; ef < 200; ef += ef / 8 {
		if store.setEF != nil {
			if err := store.setEF(ef); err != nil {
				return contender{}, err
			}
		}
		ask := func(worker, i int) ([]int, error) { return store.nearest(ctx, worker, data.query(i, filtered, ef)) }
		if found, err := recall(truth, ask); err != nil || found >= targetRecall {
			return contender{
				name: fmt.Sprintf("%s, ef %d, recall %.3f", store.name, ef, found), server: store.server,
				request: func(worker, i int) error { _, err := ask(worker, i); return err }, baseline: store.baseline,
			}, err
		}
	}
	return contender{}, fmt.Errorf("no ef reaches a recall of %v", targetRecall)
}

func recall(truth [][]int, ask func(worker, i int) ([]int, error)) (float64, error) {
	found := 0
	for i, want := range truth {
		got, err := ask(0, i)
		if err != nil {
			return 0, err
		}
		for _, id := range want {
			if slices.Contains(got, id) {
				found++
			}
		}
	}
	return float64(found) / float64(len(truth)*searchTop), nil
}

// exact compares a FLAT query with a SIMD scan of as many bytes. With one shard, both use one thread.
func (r *searchRun) exact(ctx context.Context) error {
	data, err := readImages(r.scaled(imageCount))
	if err != nil {
		return err
	}
	truth, err := data.truth(r.Cache, false, false)
	if err != nil {
		return err
	}
	memory := bytes.Repeat([]byte{1}, len(data.stored)*imageDim*4)
	self := &system{pids: []int{os.Getpid()}}
	all := []contender{{name: "bytes.IndexByte", server: self, request: func(_, _ int) error {
		if bytes.IndexByte(memory, 0) >= 0 {
			return errors.New("the scan ended early")
		}
		return nil
	}}}
	schema := fmt.Sprintf("v VECTOR FLAT 6 TYPE FLOAT32 DIM %d DISTANCE_METRIC L2", imageDim)
	_, err = r.startNodes(ctx, 1, func(node *searchNode) error {
		if err := node.index(ctx, schema, len(data.stored), data.fields); err != nil {
			return err
		}
		ask := func(worker, i int) ([]int, error) { return node.nearest(ctx, worker, data.query(i, false, 0)) }
		found, err := recall(truth[:50], ask)
		all = append(all, node.contender(fmt.Sprintf("KataKV, recall %.3f", found), func(worker, i int) error {
			return fullPage(ask(worker, i))
		}))
		return err
	}, "--shards", "1")
	if err != nil {
		return err
	}
	title := fmt.Sprintf("scan %d vectors", len(data.stored))
	return r.throughput(ctx, title, 1, "GB/s", float64(len(memory))/1e9, all...)
}
