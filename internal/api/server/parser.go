package server

import (
	"cmp"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// parser is the RESP parser of a connection, with the limits that apply to its client.
type parser struct {
	*resp.Parser
	limits          commandLimits
	maxCommandBytes int
	// signedOut is set while the client must authenticate first.
	signedOut bool
}

func newParser(s *Server) *parser {
	p := &parser{limits: commandLimits{s.config.Limits, s.config.Memory}, maxCommandBytes: s.config.MaxCommandBytes}
	p.dropBuffer()
	return p
}

// dropBuffer releases the buffer, which must have no input that is still needed.
func (p *parser) dropBuffer() { p.Parser = resp.NewParser(p.respLimits()) }

func (p *parser) setLimits(limits command.Limits) {
	if limits != p.limits.Limits {
		p.limits.Limits = limits
		p.SetLimits(p.respLimits())
	}
}

func (p *parser) setSignedOut(signedOut bool) {
	if signedOut != p.signedOut {
		p.signedOut = signedOut
		p.SetLimits(p.respLimits())
	}
}

// respLimits returns limits that every valid key and value fits in. Unauthenticated clients have lower ones, so that
// they can use little memory.
func (p *parser) respLimits() resp.Limits {
	l := resp.DefaultLimits()
	l.MaxBulkBytes = max(p.limits.MaxKeyBytes, p.limits.MaxValueBytes+command.MaxValueOverhead)
	l.MaxCommandBytes = p.maxCommandBytes
	if p.signedOut {
		l.MaxArgs, l.MaxBulkBytes = maxSignedOutArgs, maxSignedOutBytes
	}
	return l
}

// tooLarge converts a size error of the RESP parser into an error that names the exceeded limit: of arguments, the
// command, a key or a value. A negative err.Arg means the whole command. Unauthenticated clients have lower limits, so
// they get NOAUTH instead.
func (p *parser) tooLarge(err *resp.TooLargeError) *katakv.Error {
	switch {
	case p.signedOut:
		return errNoAuth
	case err.Args > 0:
		return katakv.Errorf(katakv.CodeTooLarge,
			"command of %d arguments is over the limit of %d: send fewer keys at a time",
			err.Args, err.LimitArgs)
	case err.Arg < 0 && err.Bytes <= katakv.MaxCommandBytes:
		return command.TooLargeForMemory(fmt.Sprintf("command of %d bytes", err.Bytes), err.LimitBytes)
	case err.Arg < 0:
		return katakv.Errorf(katakv.CodeTooLarge,
			"command of %d bytes is over the limit of %d bytes: send fewer keys at a time",
			err.Bytes, err.LimitBytes)
	case err.Arg <= 1:
		return command.KeyTooLarge(err.Bytes, p.limits.MaxKeyBytes)
	default:
		return command.ValueTooLarge(err.Bytes, p.limits.MaxValueBytes)
	}
}

// commandLimits are the size limits for the parsed commands of a connection.
type commandLimits struct {
	command.Limits
	memory *account.Account
}

// manyArguments is the number of arguments from which a command's size says too little about its memory.
const manyArguments = 1000

// checkMemory returns an error if something that needs so many bytes could never run on this node.
func (l *commandLimits) checkMemory(what string, bytes int) *katakv.Error {
	return command.CheckMemory(what, bytes, l.memory.Attainable())
}

// checkOperation returns an error if the operation exceeds a limit or needs a higher feature level than the cluster
// has.
func (l *commandLimits) checkOperation(op *command.Operation, topology *router.Topology) *katakv.Error {
	if t := txn.Of(op); t != nil {
		return l.checkTransaction(t, topology)
	}
	if level := op.FeatureLevel(); level > topology.Map.FeatureLevel {
		return command.FeatureLevelError(op.Spec.FullName(), level, topology.Map.FeatureLevel)
	}
	if len(op.Args) >= manyArguments {
		return cmp.Or(l.Check(op), l.checkMemory("command", op.MemoryBytes()))
	}
	return l.Check(op)
}

// checkTransaction checks the commands and watched keys of KATA TRANSACTION against the size limits and the cluster's
// feature level.
func (l *commandLimits) checkTransaction(t *txn.Transaction, topology *router.Topology) *katakv.Error {
	if level := topology.Map.FeatureLevel; t.RollsBack && level < feature.Rollbacks {
		return command.FeatureLevelError("a transaction with rollback", feature.Rollbacks, level)
	}
	bytes := 0
	for i := range t.Commands {
		if err := l.checkOperation(&t.Commands[i], topology); err != nil {
			return err
		}
		bytes += t.Commands[i].MemoryBytes()
	}
	for _, w := range t.Watched {
		if err := l.CheckKey(w.Key); err != nil {
			return err
		}
	}
	return l.checkMemory("transaction", bytes)
}
