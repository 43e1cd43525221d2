package main

import (
	"context"
	"fmt"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/httpapi"
	"github.com/katakv/katakv/internal/node/activity"
)

const (
	// notableKeysTimeout bounds how long these optional lines delay the status.
	notableKeysTimeout = 3 * time.Second
	// minNotableRate, in operations per second, omits the hottest key of a nearly idle cluster.
	minNotableRate = 100
)

// notableKeys returns lines for the hottest and the largest key that the user may see. It returns none if the request
// fails, as it does on nodes of earlier releases.
func (f *httpFlags) notableKeys(ctx context.Context) (text string) {
	ctx, cancel := context.WithTimeout(ctx, min(f.timeout, notableKeysTimeout))
	defer cancel()
	var s activity.Summary
	if adminapi.Fetch(ctx, f.address(), httpapi.ActivityPath+"?limit=1", &s) != nil {
		return ""
	}
	if len(s.HotKeys) > 0 && s.HotKeys[0].OpsPerSecond >= minNotableRate {
		k := &s.HotKeys[0]
		text = fmt.Sprintf("Hottest key: %s (database %d), %.0f ops/s (%s)",
			k.Key, k.DB, k.OpsPerSecond, shareText(k.Share))
		if k.Client != nil {
			text += ", client " + clientText(k.Client)
		}
		text += "\n"
	}
	if len(s.BigKeys) > 0 {
		k := &s.BigKeys[0]
		text += fmt.Sprintf("Largest key: %s (database %d), %s, %s\n", k.Key, k.DB, k.Type, lengthText(k))
	}
	return text
}
