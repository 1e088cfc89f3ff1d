package mirror

// An operator may hide a mirror from local users with "chgrp postfix; chmod 640". The agent's user is not in that group, and so cannot
// give it to the file that replaces the mirror. The group gets an entry in the access control list of that file instead, which all later
// versions inherit. If that fails too, the mirror is not replaced: an outdated one defers new recipients, but an unreadable one all mail.

import (
	"os"
	"path/filepath"
	"syscall"

	"postraft/dict/tablefile"
	"postraft/ops/api"
	"postraft/ops/host/acl"
)

// The permission bits for reading.
const (
	groupMayRead  = 0o040
	othersMayRead = 0o004
)

// keepGroupAccess lets the group of the file at modelPath read its successor. That path is empty if the successor is the first file.
func keepGroupAccess(successor *os.File, modelPath string) error {
	if modelPath == "" {
		return nil
	}
	model, err := os.Stat(modelPath)
	if err != nil {
		return err
	}
	created, err := successor.Stat()
	if err != nil {
		return err
	}
	group := model.Sys().(*syscall.Stat_t).Gid
	dependsOnGroup := model.Mode()&(groupMayRead|othersMayRead) == groupMayRead
	if !dependsOnGroup || created.Sys().(*syscall.Stat_t).Gid == group {
		return nil
	}
	if err := acl.Grant(successor, acl.Group(group), acl.Read); err != nil {
		return api.Errorf(api.Config, "the group %d could not read the new file: %v", group, err).
			Advise("let new files inherit that group: chgrp %d %[2]s && chmod g+s %[2]s", group, tablefile.ShellQuote(filepath.Dir(modelPath)))
	}
	return nil
}
