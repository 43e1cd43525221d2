package pubsub

import (
	"fmt"
	"strings"

	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/syntax"
)

// clientTracking answers CLIENT TRACKING <ON | OFF> [option ...], which switches the invalidation messages for
// client-side caching on or off.
func (c *Client) clientTracking(r *control.Request) {
	t, problem := c.parseTracking(r)
	choice := strings.ToLower(string(r.Args[2]))
	switch {
	case problem != "":
	case choice == "off":
		c.stopTracking()
		r.OK()
		return
	case choice != "on":
		problem = "syntax error"
	case r.Topology.Map == nil:
		r.Error(router.ErrNoCluster)
		return
	default:
		problem = c.checkTracking(t)
	}
	if problem != "" {
		r.Fail(problem)
		return
	}
	c.startTracking(t)
	r.OK()
}

// parseTracking parses the options of CLIENT TRACKING into a tracker that is not started yet. problem is the error
// message, in Redis's words where Redis has the error.
func (c *Client) parseTracking(r *control.Request) (t *tracker, problem string) {
	t = &tracker{}
	for rest := r.Args[3:]; len(rest) > 0; rest = rest[1:] {
		switch option := strings.ToLower(string(rest[0])); {
		case option == "redirect" && len(rest) > 1:
			rest = rest[1:]
			id, ok := syntax.ParseInt(rest[0])
			switch {
			case t.redirect != 0:
				return t, "A client can only redirect to a single other client"
			case !ok:
				return t, "value is not an integer or out of range"
			}
			t.redirect = uint64(id)
			if c.port.Find(t.redirect) != nil {
				continue
			}
			if id > 0 {
				t.node = c.port.Locate(t.redirect)
			}
			if t.node == 0 {
				return t, "The client ID you want redirect to does not exist"
			}
		case option == "prefix" && len(rest) > 1:
			rest = rest[1:]
			t.prefixes = append(t.prefixes, string(rest[0]))
		case option == "bcast":
			t.broadcast = true
		case option == "optin":
			t.optIn = true
		case option == "optout":
			t.optOut = true
		case option == "noloop":
			t.skipOwnWrite = true
		default:
			return t, "syntax error"
		}
	}
	return t, ""
}

// checkTracking validates the options of CLIENT TRACKING ON against each other, and against those in force if tracking
// is already on. It returns Redis's error message, or an empty string. On success it also adds the prefixes in force to
// t, because repeated commands accumulate prefixes.
func (c *Client) checkTracking(t *tracker) (problem string) {
	old := c.tracking.Load()
	if old == nil {
		// With tracking off, a stand-in with the same modes passes all comparisons below.
		old = &tracker{broadcast: t.broadcast, optIn: t.optIn, optOut: t.optOut}
	}
	switch {
	case !t.broadcast && len(t.prefixes) > 0:
		return "PREFIX option requires BCAST mode to be enabled"
	case t.broadcast != old.broadcast:
		return "You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling " +
			"it with a different mode."
	case t.broadcast && (t.optIn || t.optOut):
		return "OPTIN and OPTOUT are not compatible with BCAST"
	case t.optIn && t.optOut:
		return "You can't specify both OPTIN mode and OPTOUT mode"
	case t.optIn && old.optOut || t.optOut && old.optIn:
		return "You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling " +
			"it with a different mode."
	}
	if a, b, found := overlap(t.prefixes, old.prefixes); found {
		return fmt.Sprintf("Prefix '%s' overlaps with an existing prefix '%s'. Prefixes for a single client must not "+
			"overlap.", a, b)
	}
	for i := range t.prefixes {
		if a, b, found := overlap(t.prefixes[i:i+1], t.prefixes[i+1:]); found {
			return fmt.Sprintf("Prefix '%s' overlaps with another provided prefix '%s'. Prefixes for a single client "+
				"must not overlap.", a, b)
		}
	}
	t.prefixes = append(t.prefixes, old.prefixes...)
	return ""
}

// clientCaching answers CLIENT CACHING <YES | NO>, which makes an exception for the connection's next command. YES
// tracks its keys in OPTIN mode, and NO leaves them untracked in OPTOUT mode. Both reverse the mode's default, so one
// flag serves for both.
func (c *Client) clientCaching(r *control.Request) {
	choice, t := strings.ToLower(string(r.Args[2])), c.tracking.Load()
	switch {
	case t == nil:
		r.Fail("CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode " +
			"enabled")
	case choice == "yes" && !t.optIn:
		r.Fail("CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case choice == "no" && !t.optOut:
		r.Fail("CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	case choice != "yes" && choice != "no":
		r.Fail("syntax error")
	default:
		t.choice = true
		r.OK()
	}
}

func (c *Client) clientGetRedir(r *control.Request) { r.W.Int(c.Tracking().Redirect()) }

// clientTrackingInfo answers CLIENT TRACKINGINFO with the connection's tracking options, the id of its REDIRECT target
// and its prefixes. As in Redis, the id is -1 while tracking is off.
func (c *Client) clientTrackingInfo(r *control.Request) {
	flags, redirect, prefixes := []string{"off"}, int64(-1), []string(nil)
	if t := c.tracking.Load(); t != nil {
		flags, redirect, prefixes = t.flags(), int64(t.redirect), t.prefixes
	}
	r.W.MapHeader(3)
	r.W.BulkString("flags")
	r.W.StringSet(flags...)
	r.W.IntField("redirect", redirect)
	r.W.BulkString("prefixes")
	r.W.StringArray(prefixes...)
}

// flags returns the options as CLIENT TRACKINGINFO names them.
func (t *tracker) flags() []string {
	flags := []string{"on"}
	for _, f := range []struct {
		set  bool
		name string
	}{
		{t.broadcast, "bcast"},
		{t.optIn, "optin"},
		{t.optIn && t.choice, "caching-yes"},
		{t.optOut, "optout"},
		{t.optOut && t.choice, "caching-no"},
		{t.skipOwnWrite, "noloop"},
		{t.broken.Load(), "broken_redirect"},
	} {
		if f.set {
			flags = append(flags, f.name)
		}
	}
	return flags
}
