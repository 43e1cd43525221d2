package tour

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// readResult is the result of one read.
type readResult struct {
	value string
	node  katakv.NodeID // that answered
	age   time.Duration // an upper bound; negative if unknown
	took  time.Duration
	// refused is the error reply; "" if the node returned a value.
	refused string
}

// read reads a key through a node at a consistency level, with a session token or "". KATA WITH makes the reply also
// say which node served the read and how stale the value may be. An error reply is returned in the result, not as an
// error, because the tour demonstrates refused reads.
func read(ctx context.Context, n *localcluster.Node, level, token, key string) (readResult, error) {
	conn, err := client.Dial(ctx, n.Plain, client.Options{})
	if err != nil {
		return readResult{}, err
	}
	defer conn.Close()
	began := clock.Monotonic()
	answer, err := conn.Do(ctx, "KATA", "WITH", level, token, "GET", key)
	r := readResult{took: clock.Monotonic() - began}
	var refused *client.ReplyError
	if errors.As(err, &refused) {
		r.refused = err.Error()
		return r, nil
	}
	if err == nil && (len(answer.Elems) < 2 || len(answer.Elems[1].Elems) == 0) {
		err = fmt.Errorf("node %d says nothing of how it read %s", n.ID, key)
	}
	if err != nil {
		return r, err
	}
	r.value = answer.Elems[0].Text()
	served := answer.Elems[1].Elems[0].Elems // names and values in turn
	for i := 0; i+1 < len(served); i += 2 {
		switch served[i].Text() {
		case "node":
			r.node = katakv.NodeID(served[i+1].Int)
		case "age-ms":
			r.age = time.Duration(served[i+1].Int) * time.Millisecond
		}
	}
	return r, nil
}

// write writes a key through a node, and returns the token of a session that has seen the write.
func write(ctx context.Context, n *localcluster.Node, key, value string) (token string, err error) {
	conn, err := client.Dial(ctx, n.Plain, client.Options{})
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if _, err := conn.Do(ctx, "SET", key, value); err != nil {
		return "", err
	}
	answer, err := conn.Do(ctx, "KATA", "SESSION")
	return answer.Text(), err
}
