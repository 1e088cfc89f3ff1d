package agent

// This file makes the settings and the checks of the internal packages available to the commands and to other programs.

import (
	"context"
	"io"

	"postraft/ops/agent/internal/config"
	"postraft/ops/agent/internal/datadir"
	"postraft/ops/agent/internal/logging"
	"postraft/ops/agent/internal/owner"
	"postraft/ops/agent/internal/preflight"
	"postraft/ops/api"
)

// EnvPrefix is the prefix of the environment variables that hold settings.
const EnvPrefix = config.EnvPrefix

// Settings are the settings of an agent, as postraft.cf(5) describes them. Parse the command line with Flags, and then call Load. The
// exported fields are:
//
//	Flags       *pflag.FlagSet   one flag for each setting
//	Node        cluster.Config   only the fields that have a setting
//	CheckConfig bool             the value of --check-config
type Settings config.Settings

// NewSettings returns settings with their default values.
func NewSettings() *Settings {
	return (*Settings)(config.New())
}

// internal returns the same settings with the methods that are not public.
func (s *Settings) internal() *config.Settings {
	return (*config.Settings)(s)
}

// Load completes the parsed command line with settings from the environment and the configuration
// file, in that order of precedence. It returns all errors, joined.
func (s *Settings) Load(environ []string) error {
	return s.internal().Load(environ)
}

// RecordFailure saves the error with which an agent exits, so that "postraft status" can report it. Run does that itself, so callers need
// it only for an error of Load. It does nothing if the run directory is unusable, because the error is also printed.
func (s *Settings) RecordFailure(err error) {
	recordFailure(s.internal().Fixed(), err)
}

// CommandLineOnly reports whether a flag is accepted only on the command line. In the file or the
// environment, reset and check-config would take effect at every start.
func CommandLineOnly(name string) bool {
	return config.CommandLineOnly(name)
}

// ParseAlias parses TYPE:NAME=TABLE.
func ParseAlias(word string) (api.Alias, error) {
	return config.ParseAlias(word)
}

// CheckSocketDir returns an error if the paths of the sockets in a run directory would be too long.
func CheckSocketDir(dir string) error {
	return config.CheckSocketDir(dir)
}

// A Report is the result of Check.
type Report = preflight.Report

// Check verifies that an agent could run with the settings, without starting or changing anything.
// loadErr is the result of Settings.Load. If the process runs as root, Check permanently switches
// to the user who will run the agent.
func Check(ctx context.Context, settings *Settings, loadErr error) *Report {
	return preflight.Check(ctx, settings.internal(), loadErr)
}

// StandardSnapshotDir is the directory that postraft.service provides for automatic snapshots.
const StandardSnapshotDir = preflight.StandardSnapshotDir

// CanWrite reports whether an agent with the settings will be able to create files in an existing directory.
func CanWrite(ctx context.Context, settings *Settings, dir string) bool {
	return preflight.CanWrite(ctx, settings.internal().Fixed(), dir)
}

// CheckRestart returns an error if this program could not take the place of the running agent with
// the given process ID. It uses that agent's command line, environment and user, and the files as
// they are now. Unlike Check, it ignores problems with which an agent starts anyway, such as a
// missing snapshot directory.
//
// It requires Linux. If the process runs as root, it permanently switches to the agent's user.
func CheckRestart(ctx context.Context, pid int) error {
	return preflight.CheckRestart(ctx, pid)
}

// BecomeOwner drops root privileges and switches to the owner of dir. It does nothing unless the
// process runs as root and dir belongs to another user.
//
// The agent runs as that user, and could not open files that root has created. Root might also
// follow a symbolic link that the user has placed in the directory.
func BecomeOwner(dir string) error {
	return owner.Become(dir)
}

// RefuseFormat0 returns an error if the data directory has format 0. Such a directory has no version file, and keeps its log in
// hashicorp/raft-wal's files or in stable.db.
func RefuseFormat0(dir string) error {
	return datadir.RefuseFormat0(dir)
}

// ErrorPrefix returns what must precede a line on stderr so that the journal stores it as an error.
// It returns "" if stderr is not connected to the journal.
func ErrorPrefix(stderr io.Writer, environ []string) string {
	return logging.ErrorPrefix(stderr, environ)
}
