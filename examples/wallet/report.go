package main

import (
	"context"
	"encoding/json"
	"log"
	"net/http"
	"strings"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/client/lock"
)

const (
	leaderKey = "locks/report"
	reportKey = "report"
)

type report struct {
	Leader   string         `json:"leader"`
	Profiles map[string]int `json:"profiles"` // by tenant
}

// campaign runs for leader again and again, until ctx ends or no retry can help.
func (s *service) campaign(ctx context.Context, name string, interval time.Duration) error {
	for {
		leadership, err := lock.Acquire(ctx, s.store, leaderKey, lock.Options{Name: name})
		if err != nil {
			return err
		}
		log.Printf("%s leads with the token %v", name, leadership.Token())
		s.lead(ctx, leadership, name, interval)
		err = leadership.Release(ctx)
		if err != nil {
			log.Printf("%s steps down: %v", name, err)
		}
	}
}

// lead writes reports until ctx ends or the leadership is lost.
func (s *service) lead(ctx context.Context, leadership *lock.Lock, name string, interval time.Duration) {
	for {
		err := s.writeReport(leadership.Context(), leadership, name)
		if err != nil {
			log.Printf("write the report: %v", err)
		}
		select {
		case <-time.After(interval):
		case <-leadership.Context().Done():
			return
		case <-ctx.Done():
			return
		}
	}
}

func (s *service) writeReport(ctx context.Context, leadership *lock.Lock, name string) error {
	r := report{Leader: name, Profiles: map[string]int{}}
	for entry, err := range s.store.Range(ctx, client.Prefix(tenantPrefix).KeysOnly()) {
		if err != nil {
			return err
		}
		tenant := strings.TrimPrefix(entry.Key, tenantPrefix)
		for _, err := range s.store.Range(ctx, client.Prefix(profileKey(tenant, "")).KeysOnly()) {
			if err != nil {
				return err
			}
			r.Profiles[tenant]++
		}
	}
	value, err := json.Marshal(r)
	if err != nil {
		return err
	}
	var b client.Batch
	leadership.Guard(&b) // a leader that was paused cannot overwrite its successor's report
	b.Set(reportKey, value)
	_, err = s.store.Transact(ctx, &b)
	return err
}

func (s *service) getReport(r *http.Request) (json.RawMessage, error) {
	value, err := s.store.Get(r.Context(), reportKey)
	isAbsent := err == nil && value == nil
	if isAbsent {
		return nil, refuse(http.StatusNotFound, "there is no report yet")
	}
	return value, err
}
