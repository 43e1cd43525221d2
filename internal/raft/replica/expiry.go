package replica

import "github.com/katakv/katakv/internal/store/kv/expiry"

// searchDue reports whether this leader should look for expired keys.
func (w *writePath) searchDue() bool {
	return w.maySearch() && w.evaluator.Expiry().SearchDue(w.clocks.keys.next(w.cfg.now()))
}

// maySearch is false while a very large entry is unapplied. Starting a search would index its effects.
func (w *writePath) maySearch() bool { return w.evaluable && !w.evaluator.Congested() }

// startSearch starts a search for expired keys, if one is due. The engine must hold all that is applied.
func (w *writePath) startSearch(out *Output) {
	if !w.maySearch() {
		return
	}
	search := w.evaluator.Expiry().StartSearch(w.clocks.keys.next(w.cfg.now()))
	if search != nil {
		out.ExpirySearches = append(out.ExpirySearches, search)
	}
}

// ExpirySearched takes the result of a search of Output.ExpirySearches.
func (r *Replica) ExpirySearched(search *expiry.Search) {
	if r.writes.evaluator != nil {
		r.writes.evaluator.Expiry().EndSearch(search)
	}
}
