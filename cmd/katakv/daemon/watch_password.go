package daemon

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/cmd/katakv/config"
	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/api/auth"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/tlsconfig"
)

const (
	// passwordPollInterval is how often a node reads its watch-password-file.
	passwordPollInterval = time.Second
	// passwordOverlap is how long the previous password stays valid. A kubelet takes up to 90 s to update a mounted
	// Secret, and commands in that pod use the previous password meanwhile.
	passwordOverlap = 2 * time.Minute
)

// defaultUser is the cluster's default user.
type defaultUser interface {
	// current returns nil while the node is no member.
	current() *access.User
	// change applies rules of ACL SETUSER.
	change(ctx context.Context, rules ...string) error
}

// passwordWatch implements watch-password-file. When the file changes, it adds the new password to the default user,
// and removes all others after passwordOverlap.
//
// Only a change of the file acts, so an outdated file undoes neither another node's change nor an ACL SETUSER. If the
// user has the new password already, whoever added it removes the old one: another node, or an operator who wants a
// longer overlap.
type passwordWatch struct {
	file       string
	recordFile passwordRecordFile
	user       defaultUser
	logger     *slog.Logger

	record   passwordRecord
	recorded bool          // record is on disk
	deadline time.Duration // when the overlap ends, on the monotonic clock
}

// newPasswordWatch returns nil if the node has no watch-password-file. Without a record, the file counts as unchanged.
func newPasswordWatch(cfg *Config, logger *slog.Logger) (*passwordWatch, error) {
	if cfg.WatchPasswordFile == "" {
		return nil, nil
	}
	w := &passwordWatch{
		file: cfg.WatchPasswordFile, recordFile: cfg.passwordRecord(), logger: logger,
		deadline: clock.Monotonic() + passwordOverlap,
	}
	hash, err := w.readHash()
	if err != nil {
		return nil, err
	}
	w.record, w.recorded, err = w.recordFile.read()
	if err != nil {
		return nil, err
	}
	if !w.recorded {
		w.record = passwordRecord{Hash: hash}
	}
	return w, nil
}

// run watches the file until ctx ends. It logs an error only if it differs from the previous one.
func (w *passwordWatch) run(ctx context.Context, user defaultUser) {
	w.user = user
	for logged := ""; ctx.Err() == nil; clock.SleepUnless(ctx.Done(), passwordPollInterval) {
		err := w.step(ctx)
		if err != nil && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			w.logger.Warn("watch-password-file cannot be applied yet", "error", err)
		}
	}
}

// step reads the file once, and takes the next step of a password change.
func (w *passwordWatch) step(ctx context.Context) error {
	user := w.user.current()
	if user == nil {
		return nil
	}
	hash, err := w.readHash()
	if err != nil {
		return err
	}
	rule, isSet := "#"+hash, slices.Contains(user.Record().Passwords, hash)
	if hash == "" {
		rule, isSet = "nopass", user.AnyPassword()
	}
	switch {
	case hash != w.record.Hash:
		w.deadline = clock.Monotonic() + passwordOverlap
		err = w.save(passwordRecord{Hash: hash, Replacing: w.record.Replacing || !isSet})
	case !w.recorded:
		err = w.save(w.record)
		if err == nil && !isSet {
			w.logger.Warn("the default user's password differs from watch-password-file, and stays until that changes")
		}
	}
	switch {
	case err != nil || !w.record.Replacing:
		return err
	case !isSet:
		err = w.user.change(ctx, rule)
		w.deadline = clock.Monotonic() + passwordOverlap
		return err
	case clock.Monotonic() < w.deadline:
		return nil
	}
	if err := w.user.change(ctx, "resetpass", rule); err != nil {
		return err
	}
	return w.save(passwordRecord{Hash: hash})
}

// readHash returns the hash of the file's password, or "" for [config.NoPasswordFile].
func (w *passwordWatch) readHash() (string, error) {
	if w.file == config.NoPasswordFile {
		return "", nil
	}
	password, err := tlsconfig.ReadNewPassword("watch-password-file", w.file)
	return access.Hash([]byte(password)), err
}

func (w *passwordWatch) save(record passwordRecord) error {
	if err := w.recordFile.write(record); err != nil {
		return err
	}
	w.record, w.recorded = record, true
	return nil
}

// clusterDefaultUser is the [defaultUser] of a node's cluster.
type clusterDefaultUser struct {
	node resettingNode
	auth *auth.Authenticator
}

func (u clusterDefaultUser) current() *access.User {
	m := u.node.Topology().Map
	if m == nil {
		return nil
	}
	return u.auth.Users(m).Default()
}

func (u clusterDefaultUser) change(ctx context.Context, rules ...string) error {
	modifiers := make([][]byte, len(rules))
	for i, rule := range rules {
		modifiers[i] = []byte(rule)
	}
	return u.auth.Change(ctx, u.node, auth.SetUser(katakv.DefaultUser, modifiers), "by", "--watch-password-file")
}
