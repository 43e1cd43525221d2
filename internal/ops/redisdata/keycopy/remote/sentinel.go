package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/resp"
)

const (
	defaultSentinelPort = "26379"
	// helloChannel is where each sentinel announces itself and the current master, on every server that it monitors.
	helloChannel = "__sentinel__:hello"
	// helloTimeout covers two announcements of each sentinel, which come two seconds apart.
	helloTimeout = 5 * time.Second
)

// Sentinels name a Redis master by the sentinels that monitor it.
type Sentinels struct {
	Addrs []string
	Name  string // the master's name at the sentinels
	// User and Password authenticate to the sentinels, not to the master.
	User, Password string
}

// parseSentinels parses what follows the scheme in
// redis+sentinel://[user:password@]host[:port][,host[:port]...]/name[/database][?sentinel_username=&sentinel_password=]
// and in Lettuce's form, which ends with [/database]#name.
func parseSentinels(rest string) (s Server, err error) {
	s.Database = AllDatabases
	wrong := errors.New("invalid Sentinel URL: write redis+sentinel://HOST:PORT,HOST:PORT/NAME[/DATABASE]")
	end := strings.IndexAny(rest+"/", "/?#")
	start := strings.LastIndexByte(rest[:end], '@') + 1
	// url.Parse rejects a list of hosts, so a placeholder replaces the list, which is parsed below.
	u, err := url.Parse("redis://" + rest[:start] + "sentinels" + rest[end:])
	if err != nil {
		return s, wrong // the error of url.Parse repeats the password
	}
	s.User = u.User.Username()
	s.Password, _ = u.User.Password()
	name, database, _ := strings.Cut(strings.Trim(u.Path, "/"), "/")
	if u.Fragment != "" {
		name, database = u.Fragment, strings.Trim(u.Path, "/")
	}
	s.Addr, s.Sentinels = name, &Sentinels{
		Name: name, User: u.Query().Get("sentinel_username"), Password: u.Query().Get("sentinel_password"),
	}
	for addr := range strings.SplitSeq(rest[start:end], ",") {
		one, err := url.Parse("//" + addr)
		if err != nil || one.Hostname() == "" || name == "" {
			return s, wrong
		}
		port := cmp.Or(one.Port(), defaultSentinelPort)
		s.Sentinels.Addrs = append(s.Sentinels.Addrs, net.JoinHostPort(one.Hostname(), port))
	}
	if database != "" {
		if s.Database, err = strconv.Atoi(database); err != nil || s.Database < 0 {
			return s, wrong
		}
	}
	return s, nil
}

// Resolve returns the source with the address of the master that its sentinels name now. Any other source is returned
// as it is.
func (s *Server) Resolve(ctx context.Context) (Server, error) {
	if s.Sentinels == nil {
		return *s, nil
	}
	view, err := s.AskSentinels(ctx, s.Sentinels)
	return s.At(view.Master), err
}

// SentinelView is what sentinels know of a master.
type SentinelView struct {
	Master      string
	epoch       int64 // of the configuration; each failover raises it
	Replicas    []string
	FailingOver bool
}

// Merge adds another sentinel's view. The newest configuration names the master.
func (v *SentinelView) Merge(other SentinelView) {
	if v.Master == "" || other.epoch > v.epoch {
		v.Master, v.epoch = other.Master, other.epoch
	}
	v.Replicas = append(v.Replicas, other.Replicas...)
	v.FailingOver = v.FailingOver || other.FailingOver
}

// AskSentinels queries all sentinels in parallel for the master and its replicas, and merges their answers. It asks
// all, since any one may have missed a failover; the newest configuration epoch wins. It fails only if none answers.
func (s *Server) AskSentinels(ctx context.Context, sentinels *Sentinels) (view SentinelView, err error) {
	ctx, cancel := context.WithTimeout(ctx, NodeTimeout)
	defer cancel()
	views, failures := make([]SentinelView, len(sentinels.Addrs)), make([]error, len(sentinels.Addrs))
	var group sync.WaitGroup
	for i, addr := range sentinels.Addrs {
		one := Server{Addr: addr, User: sentinels.User, Password: sentinels.Password, TLS: s.TLS}
		group.Go(func() { views[i], failures[i] = askSentinel(ctx, &one, sentinels.Name) })
	}
	group.Wait()
	for i := range views {
		if failures[i] == nil {
			view.Merge(views[i])
		}
	}
	if view.Master != "" {
		return view, nil
	}
	err = errors.Join(failures...)
	reply, refused := errors.AsType[*client.ReplyError](err)
	switch {
	case !refused:
		return view, fmt.Errorf("ask the sentinels for master %q: %w", sentinels.Name, err)
	case IsDenied(reply): // not wrapped: callers would mistake it for a denial by the master
		return view, fmt.Errorf("%w: %s", ErrSentinelAccess, reply.Text)
	}
	return view, fmt.Errorf("ask the sentinels for master %q: %s", sentinels.Name, reply.Text)
}

// ErrSentinelAccess reports that the sentinels need other credentials.
var ErrSentinelAccess = errors.New("the sentinels deny access")

// askSentinel queries one sentinel about the master called name: its address, configuration epoch and replicas, and
// whether a failover is in progress.
func askSentinel(ctx context.Context, sentinel *Server, name string) (view SentinelView, err error) {
	conn, err := sentinel.Dial(ctx)
	if err != nil {
		return view, err
	}
	defer func() { _ = conn.Close() }()
	// The epoch is read before the address, so that a failover in between cannot pair a new epoch with the old address.
	// Only GET-MASTER-ADDR-BY-NAME names a promoted replica before the failover has ended.
	var replies [3]client.Value
	for i, subcommand := range []string{"MASTER", "GET-MASTER-ADDR-BY-NAME", "SLAVES"} {
		if replies[i], err = conn.Do(ctx, "SENTINEL", subcommand, name); err != nil {
			return view, err
		}
	}
	master, addr := fieldsOf(replies[0]), replies[1].Elems
	if len(addr) != 2 {
		return view, fmt.Errorf("sentinel %s names no address", sentinel.Addr)
	}
	view.Master, view.epoch = net.JoinHostPort(addr[0].Text(), addr[1].Text()), master.Number("config-epoch")
	view.FailingOver = strings.Contains(master["flags"], "failover_in_progress")
	for _, reply := range replies[2].Elems {
		if replica := fieldsOf(reply); replica.Number("port") != 0 {
			view.Replicas = append(view.Replicas, net.JoinHostPort(replica["ip"], replica["port"]))
		}
	}
	return view, nil
}

// fieldsOf reads a reply of alternating names and values.
func fieldsOf(reply client.Value) Info {
	fields := Info{}
	for i := 0; i+1 < len(reply.Elems); i += 2 {
		fields[reply.Elems[i].Text()] = reply.Elems[i+1].Text()
	}
	return fields
}

// DiscoverSentinels finds the sentinels that monitor a master which the user named by its address, so that a cutover
// can check for a failover. Each sentinel subscribes to the master's hello channel and announces itself there. So the
// subscriber count says how many announcements to wait for, up to helloTimeout.
//
// It returns the sentinels and their merged view, or nil if there are none or the master forbids subscribing.
func (s *Server) DiscoverSentinels(ctx context.Context) (found *Sentinels, view SentinelView, err error) {
	conn, err := s.Dial(ctx)
	if err != nil {
		return nil, view, err
	}
	defer func() { _ = conn.Close() }()
	count, err := conn.Do(ctx, "PUBSUB", "NUMSUB", helloChannel)
	if err != nil || len(count.Elems) != 2 || count.Elems[1].Int == 0 {
		return nil, view, conn.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	found = &Sentinels{}
	err = s.Listen(ctx, "SUBSCRIBE", helloChannel, func(_ net.Conn, message resp.Value) error {
		if addr, name, one, ok := parseHello(message); ok && !slices.Contains(found.Addrs, addr) {
			found.Addrs, found.Name = append(found.Addrs, addr), name
			view.Merge(one)
		}
		if int64(len(found.Addrs)) == count.Elems[1].Int {
			return io.EOF // all have announced themselves
		}
		return nil
	})
	if IsReply(err) {
		return nil, view, nil
	}
	if len(found.Addrs) == 0 {
		return nil, view, fmt.Errorf("the sentinels of %s are silent, and may have promoted a replica", s.Addr)
	}
	return found, view, nil
}

// parseHello parses a message on Sentinel's hello channel, and returns the sentinel's address, the master's name, and
// the master's address and epoch. The message has eight fields: the sentinel's host, port, id and epoch, then the
// master's name, host, port and epoch.
func parseHello(message resp.Value) (sentinel, name string, view SentinelView, ok bool) {
	if len(message.Elems) != 3 {
		return "", "", view, false
	}
	words := strings.Split(string(message.Elems[2].Bytes), ",")
	if len(words) != 8 {
		return "", "", view, false
	}
	epoch, err := strconv.ParseInt(words[7], 10, 64)
	view = SentinelView{Master: net.JoinHostPort(words[5], words[6]), epoch: epoch}
	return net.JoinHostPort(words[0], words[1]), words[4], view, err == nil
}
