package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

const (
	// maxVisitedSubkeys limits the subkeys that one operation reads below feature level 14.
	maxVisitedSubkeys = 1 << 20
	// maxSkimmedSubkeys and maxSkimmedBytes replace it for what removals scan, such as the list of an LREM.
	maxSkimmedSubkeys, maxSkimmedBytes = 1 << 23, 1 << 30
)

var (
	errManySubkeys = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
		"the command reads more than %d elements: nothing was changed; read a smaller range", maxVisitedSubkeys)}
	errLongScan = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
		"the command scans more than %d elements or %d MiB: nothing was changed; remove fewer elements at a time",
		maxSkimmedSubkeys, maxSkimmedBytes>>20)}
)

// limitsReads reports whether the read limits of older releases apply. An older leader may have to execute a
// transaction participant again that this one has prepared.
func (m *meter) limitsReads() bool {
	return m.eval != nil && m.eval.settings.FeatureLevel < feature.HeldMemory
}

// legacyReads counts the reads of one operation as older releases do.
type legacyReads struct {
	subkeys, bytes int
	// skimming is set during [elements.Skim]. Reads are then counted in skimmedSubkeys and skimmedBytes instead.
	skimming                     bool
	skimmedSubkeys, skimmedBytes int
}

// count counts a subkey of n bytes, and returns an error if that exceeds a limit.
func (r *legacyReads) count(n int) *katakv.Error {
	if r.skimming {
		r.skimmedSubkeys, r.skimmedBytes = r.skimmedSubkeys+1, r.skimmedBytes+n
	} else {
		r.subkeys, r.bytes = r.subkeys+1, r.bytes+n
	}
	switch {
	case r.bytes > maxOperationReplyBytes:
		return errTooMuch
	case r.subkeys > maxVisitedSubkeys:
		return errManySubkeys
	case r.skimmedSubkeys > maxSkimmedSubkeys || r.skimmedBytes > maxSkimmedBytes:
		return errLongScan
	}
	return nil
}

// Skim implements [collection.Meter]. Below feature level 12, where there is no budget, the usual limits apply.
func (c *elements) Skim(read func()) {
	m := &c.tx.meter
	passing, skimming := m.passing, m.reads.skimming
	m.passing, m.reads.skimming = true, c.tx.eval == nil || c.Budget() != nil
	read()
	m.passing, m.reads.skimming = passing, skimming
}
