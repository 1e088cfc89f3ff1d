package preflight

// "postraft init" enables automatic snapshots only if the agent will be able to write them. It usually runs as root, while the agent runs
// as another user and within the limits of its systemd unit. This file predicts the agent's access to a directory.

import (
	"context"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"postraft/ops/agent/config"
	"postraft/ops/host/acl"
	"postraft/ops/host/fsutil"
)

// packageUser is the account that the packages create for the agent.
const packageUser = "postraft"

// CanWrite reports whether the agent with these settings will be able to create files in an existing directory. Unlike Check, it does not
// switch to the agent's user, so that the caller can still write the configuration.
func CanWrite(ctx context.Context, fixed *config.Fixed, dir string) bool {
	unit := readSystemdUnit(ctx, fixed)
	if !unit.allowsWriting(dir) || fsutil.CheckWritable(dir) != nil {
		return false
	}
	if os.Geteuid() != 0 {
		return true // The caller will start the agent as itself.
	}
	account, err := agentAccount(unit, fixed.Node.DataDir)
	if err != nil {
		return false
	}
	return account.Uid == "0" || acl.MayCreateFiles(dir, account)
}

// agentAccount returns the user as whom the agent runs if root starts it. That is the first of these that exists: the user in the systemd
// unit, the owner of the data directory, the account of the packages, and root itself.
func agentAccount(unit systemdUnit, dataDir string) (*user.User, error) {
	if unit.user != "" {
		return user.Lookup(unit.user)
	}
	if info, err := os.Stat(dataDir); err == nil {
		uid := info.Sys().(*syscall.Stat_t).Uid
		return user.LookupId(strconv.Itoa(int(uid)))
	}
	if account, err := user.Lookup(packageUser); err == nil {
		return account, nil
	}
	return user.Current()
}
