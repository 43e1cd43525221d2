package server

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/watching"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// kataObserve answers KATA OBSERVE with the next page of the connection's watch. It begins a new watch if the
// connection has none, or one of other keys. An error ends the watch.
func (r *request) kataObserve() {
	o, err := syntax.ParseKataObserve(r.Args)
	if err == nil {
		err = r.chooseWatch(watching.Query{Database: r.db.current(), Range: o.Range, KeysOnly: o.KeysOnly})
	}
	var page watching.Page
	if err == nil {
		page, err = r.awaitPage()
	}
	if r.Failed(err) {
		r.endWatch()
		return
	}
	defer r.watcher.Release()
	flags := []command.Reply{command.FlagReply(page.Reset), command.FlagReply(page.Synced)}
	call := router.Call{Reply: recordsReply(flags, page.Records, o.Packed)}
	r.output.replies.hold(&call.Reply)
	r.respond(&call, envelope{})
}

func (r *request) chooseWatch(q watching.Query) (err *katakv.Error) {
	if r.Topology.Map == nil {
		return router.ErrNoCluster
	}
	if r.watcher == nil || !r.watcher.Watches(q) {
		r.endWatch()
		r.watcher, err = r.server.config.Watches.Watch(q, r.identity.user)
	}
	return err
}

func (r *responder) endWatch() {
	r.watcher.Close()
	r.watcher = nil
}

// awaitPage blocks like a command that waits for elements.
func (r *request) awaitPage() (watching.Page, *katakv.Error) {
	if !r.obligations.flush(r.w) {
		return watching.Page{}, errClosedWhileWaiting
	}
	op := command.Operation{Spec: r.Spec, Args: r.Args}
	if !r.makeRoomToBlock(&op) {
		return watching.Page{}, errTooManyBlocked
	}
	defer r.stats.meter.Restart() // waiting does not make a command slow
	ctx, _, end := r.beginBlocking(r.server.ctx, &op, false)
	defer end()
	return r.watcher.Next(ctx, func() (*access.User, *katakv.Error) {
		err := r.identity.recheck(&op)
		return r.identity.user, err
	})
}
