package master

// This file reads the environment in which Postfix's master(8) starts a daemon.

import (
	"cmp"
	"fmt"
	"strconv"
)

// An Environment has the environment variables that master(8) sets. There is no PATH among them.
type Environment struct {
	ConfigDir   string // MAIL_CONFIG; default /etc/postfix
	LogTag      string // MAIL_LOGTAG; default postfix
	PostlogPath string // POSTLOG_SERVICE: socket of postlogd(8); empty if logs go to syslog
	PostlogHost string // POSTLOG_HOSTNAME
	Generation  uint32 // GENERATION
	Managed     bool   // GENERATION is set: master(8) started this process
}

// ReadEnvironment reads the variables with getenv, which is os.Getenv except in tests.
func ReadEnvironment(getenv func(string) string) (Environment, error) {
	env := Environment{
		ConfigDir:   cmp.Or(getenv("MAIL_CONFIG"), "/etc/postfix"),
		LogTag:      cmp.Or(getenv("MAIL_LOGTAG"), "postfix"),
		PostlogPath: getenv("POSTLOG_SERVICE"),
		PostlogHost: getenv("POSTLOG_HOSTNAME"),
	}
	if s := getenv("GENERATION"); s != "" {
		n, err := strconv.ParseUint(s, 8, 32)
		if err != nil {
			return env, fmt.Errorf("read environment GENERATION=%q: want an octal number", s)
		}
		env.Generation = uint32(n)
		env.Managed = true
	}
	return env, nil
}
