package daemon

import (
	"context"
	"io"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// plainBackend returns the backend for the server of the plain port.
func (d *openPorts) plainBackend(shared redisBackend) server.Backend {
	if d.keeper == nil {
		return plainBackend{shared}
	}
	return gatedBackend{plainBackend{shared}}
}

// gatedBackend is the backend of a plain port with a [gatekeeper]. Commands can fail for lack of a majority or leader
// before the gate closes. Their client is then disconnected without a reply: applications handle a lost connection, but
// not errors that Redis never sends.
type gatedBackend struct{ plainBackend }

func (b gatedBackend) Run(ctx context.Context, batch router.Batch) {
	b.plainBackend.Run(ctx, batch)
	if anyUnavailable(batch.Calls) || batch.Atomic != nil && isUnavailable(batch.Atomic.Err) {
		b.disconnectIfIsolated(batch.Client)
	}
}

func (b gatedBackend) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	calls, client := batch.Calls, batch.Client
	return b.plainBackend.StartBatch(ctx, batch, func() {
		if !anyUnavailable(calls) {
			done()
			return
		}
		go func() { // the calling goroutine must not block
			b.disconnectIfIsolated(client)
			done()
		}()
	})
}

func (b gatedBackend) disconnectIfIsolated(client router.Client) {
	if conn, ok := client.(io.Closer); ok && b.Steering.View().Isolated() {
		_ = conn.Close() // it fails if the gatekeeper was faster
	}
}

func anyUnavailable(calls []router.Call) bool {
	for i := range calls {
		if reply := &calls[i].Reply; reply.Kind == command.ReplyError && isUnavailable(reply.Err) {
			return true
		}
	}
	return false
}

func isUnavailable(err *katakv.Error) bool {
	return err != nil && (err.Code == katakv.CodeUnknown || err.Code == katakv.CodeTryAgain ||
		err.Code == katakv.CodeClusterDown || err.Code == katakv.CodeNotLeader)
}
