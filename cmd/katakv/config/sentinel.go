package config

import (
	"errors"
	"fmt"
	"regexp"
)

// DefaultMasterName is the name that Redis's example configuration uses, and with it most applications.
const DefaultMasterName = "mymaster"

// Sentinel has the settings of the Sentinel port.
type Sentinel struct {
	// Listen is the port's address; empty: the node has no such port. Advertise is how clients reach it, if that
	// differs.
	Listen, Advertise string
	// MasterName is the name under which clients ask for the master.
	MasterName string
	// Auth requires clients to authenticate as a user of the cluster.
	Auth bool
}

// masterName matches names that are safe in events and in INFO, whose fields are separated by spaces and commas.
var masterName = regexp.MustCompile(`^[\w.:-]{1,128}$`)

func (s *Sentinel) findings() (errs []error) {
	if !masterName.MatchString(s.MasterName) {
		errs = append(errs, fmt.Errorf("sentinel-master-name: %.140q is not 1 to 128 letters, digits or any of . : - _",
			s.MasterName))
	}
	if s.Listen == "" && s.Advertise != "" {
		errs = append(errs, errors.New("advertise-sentinel: the Sentinel port is not open: add --sentinel-listen"))
	}
	return errs
}
