package archive

import (
	"context"
	"net/http"
	"time"

	"github.com/katakv/katakv/internal/store/engine"
)

// S3Attempts is how often a request is sent at most.
const S3Attempts = s3Attempts

// OpenS3 opens a store whose requests go through next.
func OpenS3(l Location, next http.RoundTripper, stallTimeout time.Duration) (Store, error) {
	return newS3Over(l, &completeTransport{next: next, stallTimeout: stallTimeout})
}

// Rebuild calls use with a view of the state of a plan, which it rebuilds below dir.
func (a *Archive) Rebuild(ctx context.Context, p *Plan, dir string, use func(engine.Reader) error) error {
	return a.rebuild(ctx, p, dir, &RestoreOptions{}, nil, use)
}
