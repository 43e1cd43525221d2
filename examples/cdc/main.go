// Cdc prints the changes of keys from the HTTP change feed. It saves its position, so it misses no event when it is
// restarted or a node fails.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

// maxSilence detects a hung node: an idle feed sends a position every 10 seconds.
const maxSilence = 30 * time.Second

// message is a line of the feed: an event, a position or an error.
type message struct {
	Event, Key, Value string
	Position          string
	Error             *struct{ Message string }
}

func main() {
	addrs := flag.String("addr", "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403", "HTTP ports")
	prefix := flag.String("prefix", "account:", "prefix of the keys to follow")
	state := flag.String("state", "cdc.position", "file that stores the position")
	flag.Parse()

	for {
		for addr := range strings.SplitSeq(*addrs, ",") { // a position is valid on every node
			log.Printf("%s: %v; trying the next node", addr, follow(addr, *prefix, *state))
			time.Sleep(time.Second)
		}
	}
}

// follow reads one node's feed until it fails. It exits the program if another node would not help.
func follow(addr, prefix, state string) error {
	query := url.Values{"prefix": {prefix}, "values": {"true"}}
	if position, err := os.ReadFile(state); err == nil {
		query.Set("after", string(position))
	} else if !errors.Is(err, os.ErrNotExist) {
		log.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	watchdog := time.AfterFunc(maxSilence, cancel)
	defer watchdog.Stop()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/v1/changes?"+query.Encode(), nil)
	if err != nil {
		log.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		problem, _ := io.ReadAll(response.Body)
		if response.StatusCode == http.StatusConflict || response.StatusCode == http.StatusGone {
			log.Fatalf("%s", problem) // the feed is disabled, or the position has expired
		}
		return fmt.Errorf("%s: %s", response.Status, problem)
	}

	var events []message // held until their position arrives, because the next node would send them again
	for feed := json.NewDecoder(response.Body); ; watchdog.Reset(maxSilence) {
		var m message
		switch err := feed.Decode(&m); {
		case err != nil:
			return err
		case m.Error != nil:
			return errors.New(m.Error.Message)
		case m.Position == "":
			events = append(events, m)
		default:
			if err := apply(events, m.Position, state); err != nil {
				log.Fatal(err)
			}
			events = nil
		}
	}
}

// apply prints events and then saves their position, so a crash in between repeats them. To apply each event exactly
// once, store the position in the same transaction as the effects.
func apply(events []message, position, state string) error {
	for _, e := range events {
		fmt.Println(e.Event, e.Key, e.Value)
	}
	if err := os.WriteFile(state+".new", []byte(position), 0o600); err != nil {
		return err
	}
	return os.Rename(state+".new", state)
}
