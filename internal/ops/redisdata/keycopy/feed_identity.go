package keycopy

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/ops/redisdata/keycopy/remote"
)

// goneError returns the error for a position that the CDC feed rejects. Only a trimmed history (errGone) allows a new
// copy. After a rollback or with another cluster, the target may hold the only copy of some writes, so the run must
// stop.
func goneError(reason string) error {
	switch reason {
	case "abandoned":
		return sourceChanged("the cluster was rolled back to an earlier state, and has lost writes that were copied")
	case "cluster":
		return errOtherCluster
	}
	return errGone
}

var errOtherCluster = sourceChanged("another cluster answers in place of the one that was copied")

// presentPosition returns the CDC position after the latest change, as a node reports it. Positions contain the cluster
// id. So it returns [ErrSourceChanged] if the node belongs to another cluster than the earlier position before, which
// may be "".
func (f *feed) presentPosition(ctx context.Context, node, before string) (now string, err error) {
	err = f.fetch(ctx, node, "", func(l *feedLine) error {
		now = l.Position
		return nil
	})
	if err != nil || before == "" {
		return now, err
	}
	_, was, okBefore := session.ParsePosition(before)
	_, is, okNow := session.ParsePosition(now)
	switch {
	case !okBefore || !okNow:
		return "", remote.Permanentf("the cluster's positions have an unknown format: upgrade this katakv")
	case was != is:
		return "", errOtherCluster
	}
	return now, nil
}

// probe checks that a node belongs to the cluster and the timeline of the CDC position from, by requesting the changes
// after it and discarding them. A position that was only trimmed is acceptable if the cluster id matches.
func (f *feed) probe(ctx context.Context, node, from string) error {
	query := url.Values{"follow": {"false"}, "after": {from}}
	answer, err := f.send(ctx, node, http.MethodGet, "/v1/changes", query, http.NoBody)
	if err == nil {
		return answer.Body.Close()
	}
	if errors.Is(err, errGone) {
		_, err = f.presentPosition(ctx, node, from)
	}
	return err
}
