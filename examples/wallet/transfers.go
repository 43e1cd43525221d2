package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/katakv/katakv/client"
)

type transfer struct {
	From   string `json:"from"`
	To     string `json:"to"`
	Amount int64  `json:"amount"`
}

// putTransfer executes a transfer exactly once, however often it is sent with its id, and to whichever instance.
func (s *service) putTransfer(r *http.Request) (transfer, error) {
	t, err := readBody[transfer](r)
	if err != nil {
		return transfer{}, err
	}
	isValid := validName.MatchString(t.From) && validName.MatchString(t.To) && t.Amount > 0
	if !isValid {
		return transfer{}, refuse(http.StatusBadRequest, "a transfer needs from, to and a positive amount")
	}
	tenant := r.PathValue("tenant")
	key, receipt := receiptKey(tenant, r.PathValue("id")), fmt.Appendf(nil, "%d from %s to %s", t.Amount, t.From, t.To)
	refused := s.commit(r.Context(), tenant, t, key, receipt)
	_, isRefused := errors.AsType[*refusal](refused)
	if !isRefused {
		return t, refused
	}

	// An earlier attempt may have committed, before the balance or the limit changed.
	stored, err := s.store.Get(r.Context(), key)
	switch {
	case err != nil:
		return transfer{}, err
	case stored == nil:
		return transfer{}, refused
	case !bytes.Equal(stored, receipt):
		return transfer{}, refuse(http.StatusConflict, "the id belongs to another transfer: %s", stored)
	}
	return t, nil
}

// commit moves the money and stores the receipt under key, in one transaction. The store checks the conditions, so
// concurrent transfers need no lock and no retry loop.
func (s *service) commit(ctx context.Context, tenant string, t transfer, key string, receipt []byte) error {
	limit := s.maxTransfer.Load()
	if t.Amount > limit {
		return refuse(http.StatusUnprocessableEntity, "the amount is over the limit of %d", limit)
	}
	from, to := balanceKey(tenant, t.From), balanceKey(tenant, t.To)
	var b client.Batch
	b.Require(key, client.IfAbsent())
	b.Require(from, client.IfAtLeast(t.Amount))
	b.Require(profileKey(tenant, t.To), client.IfPresent())
	b.IncrBy(from, -t.Amount)
	b.IncrBy(to, t.Amount)
	b.Set(key, receipt)
	_, err := s.store.Transact(ctx, &b)

	rollback, isRolledBack := errors.AsType[*client.RollbackError](err)
	isConditionFailed := isRolledBack && errors.Is(err, client.ErrConditionFailed)
	switch {
	case !isConditionFailed:
		return err
	case rollback.Key == key:
		return refuse(http.StatusConflict, "the id is in use")
	case rollback.Key == from:
		return refuse(http.StatusUnprocessableEntity, "%s has insufficient funds", t.From)
	}
	return refuse(http.StatusUnprocessableEntity, "%s has no profile", t.To)
}
