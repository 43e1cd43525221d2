package localcluster

import (
	"bufio"
	"os"
	"os/exec"
	"strconv"
	"time"
)

// firstExtraFD is the descriptor at which a child process finds the first of its ExtraFiles.
const firstExtraFD = 3

// watchdogPipe receives the deadlines of a node's Sentinel watchdog. The watchdog and a user's kill -9 leave the same
// exit status, but only the watchdog ends a process after its last deadline.
type watchdogPipe struct {
	writeEnd *os.File // to be closed once the process has started
	// fired gets one value when the process has ended.
	fired chan bool
}

// newWatchdogPipe attaches a pipe to the command of a node that has not started yet. The node writes each deadline of
// its Sentinel watchdog to the pipe, as a line with Unix milliseconds, or 0 when the watchdog is disarmed. EOF means
// that the process has ended. If the last deadline has passed by then, the watchdog has killed it.
func newWatchdogPipe(cmd *exec.Cmd) (*watchdogPipe, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	cmd.Args = append(cmd.Args, "--watchdog-fd", strconv.Itoa(firstExtraFD+len(cmd.ExtraFiles)))
	cmd.ExtraFiles = append(cmd.ExtraFiles, w)
	p := &watchdogPipe{writeEnd: w, fired: make(chan bool, 1)}
	go func() {
		defer r.Close()
		var deadline int64
		for lines := bufio.NewScanner(r); lines.Scan(); {
			deadline, _ = strconv.ParseInt(lines.Text(), 10, 64) // a malformed line counts as disarmed
		}
		p.fired <- deadline != 0 && time.Now().UnixMilli() >= deadline
	}()
	return p, nil
}
