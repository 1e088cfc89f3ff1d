package main

// The front end logs like a Postfix daemon: to postlogd(8) if main.cf has maillog_file, and otherwise to syslog.

import (
	"os"
	"path/filepath"
	"strings"

	"postraft/proxy/master"
)

// newLog returns a log with the format and the destination of the Postfix daemons. Like them, it uses the facility mail until
// main.cf has been read.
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
