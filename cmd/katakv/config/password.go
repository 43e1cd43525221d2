package config

import (
	"cmp"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/tlsconfig"
)

const (
	// PasswordVariable has no flag, because every user of a machine can read the arguments of a process.
	PasswordVariable = "password"
	// UserVariable names the user whose password a node of a cluster has, if that is not the default user.
	UserVariable = "user"
	// NoPasswordFile is the value of watch-password-file for a default user without a password. A missing or empty
	// file never means that, since it may be an accident.
	NoPasswordFile = "none"
)

// ReadPasswordFile sets Password from PasswordFile, if there is one.
func (c *Config) ReadPasswordFile() error {
	password, err := tlsconfig.ReadNewPassword("password-file", c.PasswordFile)
	c.Password = cmp.Or(password, c.Password)
	return err
}

// IsDefaultUser reports whether Password belongs to the default user. That of another user only lets the node join.
func (c *Config) IsDefaultUser() bool { return c.User == "" || c.User == katakv.DefaultUser }

// DefaultPassword returns the password that the node gives to the default user, or "".
func (c *Config) DefaultPassword() string {
	if !c.IsDefaultUser() {
		return ""
	}
	return c.Password
}

// JoinPassword returns the password with which the node logs in at the peer ports of a cluster to join or form it, or
// "". Each way to configure the cluster's password supplies it.
func (c *Config) JoinPassword() (string, error) {
	switch {
	case c.Redis != nil:
		return cmp.Or(c.Redis.Accounts.OverridePassword, c.Redis.Accounts.Password), nil
	case c.Password != "":
		return c.Password, nil
	case c.WatchPasswordFile != "" && c.WatchPasswordFile != NoPasswordFile:
		return tlsconfig.ReadNewPassword("watch-password-file", c.WatchPasswordFile)
	default:
		return tlsconfig.ReadNewPassword("initial-password-file", c.Formation.PasswordFile)
	}
}
