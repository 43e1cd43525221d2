package compat

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// software is an application that runs as it is, and knows one address.
type software struct {
	name string
	run  func(*testing.T, *course, place)

	// again is how long the library keeps others from a job that it has handed out, and whose end it has not heard of: then it hands the job out again.
	// Zero means never, so that a job is lost with the connection over which it is handed out.
	again time.Duration
	lacks func() error // says what is not installed
}

var allSoftware = []software{
	{name: "asynq", run: runAsynq, again: 30 * time.Second, lacks: nothing},
	{name: "redsync", run: runRedsync, again: time.Hour, lacks: nothing},
	{name: "Watermill", run: runWatermill, again: watermillIdle / 2, lacks: nothing},
	{name: "Bull", run: separately("node", "bull.mjs"), again: 2 * time.Second, lacks: installNode},
	{name: "BullMQ", run: separately("node", "bullmq.mjs"), again: 4 * time.Second, lacks: installNode},
	{name: "Bee-Queue", run: separately("node", "beequeue.mjs"), again: time.Second, lacks: installNode},
	{name: "rate-limiter-flexible", run: separately("node", "ratelimiter.mjs"), again: time.Hour, lacks: installNode},
	{name: "connect-redis", run: separately("node", "sessions.mjs"), again: time.Hour, lacks: installNode},
	{name: "Socket.IO", run: separately("node", "socketio.mjs"), again: time.Hour, lacks: installNode},
	{name: "Celery", run: separately("/usr/bin/python3", "celery_work.py"), lacks: works("/usr/bin/python3", "-c", "import celery, redis")},
	{name: "RQ", run: separately("/usr/bin/python3", "rq_work.py"), lacks: works("/usr/bin/python3", "-c", "import rq")},
	{name: "Sidekiq", run: separately("ruby", "sidekiq_work.rb"), lacks: works("ruby", "-e", "require 'sidekiq'")},
	{name: "Django Channels", run: separately("/usr/bin/python3", "channels_work.py"), lacks: works("/usr/bin/python3", "-c", "import channels_redis")},
	{name: "Laravel", run: separately("php", "laravel_work.php"), lacks: works("php", "-r", "require 'Illuminate/Redis/autoload.php';")},
}

// place is the database that an application uses.
type place struct {
	Host     string `json:"host"`
	Port     int    `json:"port"`
	Database int    `json:"database"`
}

// TestSoftware lets applications work side by side while two nodes die, one after the other, and come back. Of what an application was told is stored nothing
// may be lost, and nothing is done twice but by what the application itself promises.
func TestSoftware(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	redis.SetLogger(silence{})                                                    // it tells of the nodes
	to, _ := startKatakv(t, "--restart", "--serve-args", "--request-timeout 20s") // where all else works, too, a new leader may take some seconds
	var group sync.WaitGroup
	var courses []*course
	for i, s := range allSoftware {
		if err := s.lacks(); err != nil {
			t.Run(s.name, func(t *testing.T) { missing(t, err.Error()) })
			continue
		}
		// The nodes that die are the first two. Who loses what is on its way over a connection that breaks is connected to the third.
		node := i % 2
		if s.again == 0 {
			node = 2
		}
		home := split(t, to.plain[node])
		c := &course{name: s.name, again: s.again, began: time.Now(), stop: make(chan struct{})}
		courses = append(courses, c)
		group.Go(func() {
			s.run(t, c, home)
			c.end()
		})
	}
	progress(t, courses)
	for node := range 2 {
		if err := syscall.Kill(to.pids[node], syscall.SIGKILL); err != nil {
			t.Error(err)
		}
		waitFor(t, to.plain[node], func(client *redis.Client) bool { return client.Ping(t.Context()).Err() == nil })
		progress(t, courses)
	}
	for _, c := range courses {
		close(c.stop)
	}
	group.Wait()
	for _, c := range courses {
		t.Run(c.name, c.check)
	}
}

// progress waits until every application has got something done.
func progress(t *testing.T, courses []*course) {
	t.Helper()
	var group sync.WaitGroup
	for _, c := range courses {
		group.Go(func() {
			began, goal := time.Now(), c.count("done")+20
			poll(func() bool { return c.count("done") >= goal || c.ended() || c.stalled() })
			if c.count("done") < goal {
				t.Errorf("%s: no progress after %v", c.name, time.Since(began))
			}
		})
	}
	group.Wait()
}

func split(t *testing.T, address string) place {
	t.Helper()
	resolved, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return place{Host: resolved.IP.String(), Port: resolved.Port}
}

// separately runs a program of the directory software, which says on its standard output what happens, and adds jobs until its standard input ends.
func separately(command ...string) func(*testing.T, *course, place) {
	return func(t *testing.T, c *course, home place) {
		argument, err := json.Marshal(home)
		if err != nil {
			t.Error(err)
			return
		}
		var complaints strings.Builder
		cmd := exec.Command(command[0], append(command[1:], string(argument))...)
		cmd.Dir, cmd.Stderr = "software", &complaints
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // it may have children
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Error(err)
			return
		}
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Error(err)
			return
		}
		if err := cmd.Start(); err != nil {
			t.Error(err)
			return
		}
		ended := make(chan struct{})
		defer close(ended)
		go func() {
			for !c.stalled() {
				select {
				case <-ended:
					return
				case <-time.After(time.Second): // real time: the watchdog's polling interval
				}
			}
			c.tell("wrong", fmt.Sprint("nothing was done for ", stallTimeout))
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		}()
		go func() {
			<-c.stop
			_ = in.Close()
		}()
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var h happening
			if json.Unmarshal(lines.Bytes(), &h) == nil && h.Event != "" {
				c.add(h)
			}
		}
		if err := cmd.Wait(); err != nil {
			c.tell("wrong", fmt.Sprintf("%v: %s", err, complaints.String()))
		}
	}
}
