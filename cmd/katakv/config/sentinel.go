package config

import (
	"regexp"
	"time"
)

// DefaultMasterName is the name that Redis's example configuration uses, and with it most applications.
const DefaultMasterName = "mymaster"

const (
	// defaultWatchdog is far above the pauses of an overloaded node.
	defaultWatchdog = 10 * time.Second
	// minWatchdog leaves a margin above the second after which a healthy node resets the watchdog.
	minWatchdog = 3 * time.Second
)

// Sentinel has the settings of the Sentinel port.
type Sentinel struct {
	// Listen is the port's address; empty: the node has no such port. Advertise is how clients reach it, if that
	// differs.
	Listen, Advertise string
	// MasterName is the name under which clients ask for the master.
	MasterName string
	// Auth requires clients to authenticate as a user of the cluster.
	Auth bool
	// Watchdog is how long the master may hang before the kernel kills it; zero: forever.
	Watchdog time.Duration
}

// masterName matches names that are safe in events and in INFO, whose fields are separated by spaces and commas.
var masterName = regexp.MustCompile(`^[\w.:-]{1,128}$`)

// findings validates the settings of the Sentinel port, and returns all errors. The watchdog is the time for which the
// Sentinel master may hang before it is killed.
func (s *Sentinel) findings() (errs []error) {
	if !masterName.MatchString(s.MasterName) {
		errs = append(errs, invalid("sentinel-master-name", "%.140q is not 1 to 128 letters, digits or any of . : - _",
			s.MasterName))
	}
	if s.Listen == "" && s.Advertise != "" {
		errs = append(errs, invalid("advertise-sentinel", "the Sentinel port is not open: add --sentinel-listen"))
	}
	if s.Watchdog != 0 && s.Watchdog < minWatchdog {
		errs = append(errs, invalid("sentinel-watchdog", "%v is too short: use at least %v, or 0s to disable it",
			s.Watchdog, minWatchdog))
	}
	return errs
}
