package main

// The front end logs like a Postfix daemon: to postlogd(8) if main.cf has maillog_file, and otherwise to syslog.

import (
	"os"
	"path/filepath"
	"strings"

	"postraft/proxy/master"
)

// newLog returns a log with the format and the destination of the Postfix daemons. Like them, it uses the facility mail until
// main.cf has been read. Until then, it also ignores a syslog_name that refers to other parameters.
func newLog(env master.Environment, opts master.Options) *master.Log {
	log := &master.Log{Tag: env.LogTag, Process: master.Program, PID: os.Getpid(), PostlogHost: env.PostlogHost}
	if opts.Program != "" {
		log.Process = opts.Process()
	}
	if tag, ok := opts.Parameter("syslog_name"); ok && tag != "" && !strings.Contains(tag, "$") {
		log.Tag = tag
	}
	if env.PostlogPath != "" { // relative to queue_directory, which is also the root directory in a chroot
		log.PostlogPath = filepath.Join("public", filepath.Base(env.PostlogPath))
	}
	log.Open()
	return log
}

// configureLog applies syslog_name and syslog_facility, once main.cf has been read.
func (s *service) configureLog() {
	if s.instance.SyslogName != "" {
		s.mailLog.SetTag(s.instance.SyslogName)
	}
	if err := s.mailLog.SetFacility(s.instance.SyslogFacility); err != nil {
		s.warn(err.Error() + ": logging to the facility mail instead; correct main.cf, or the option -o in master.cf")
	}
}
