package observe

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"postraft/dict/tablefile"
	"postraft/ops/adopt/migration"
)

// A migration runs as root, but the agent does not. An agent that cannot read main.cf and master.cf does not know how Postfix uses its
// tables. It still answers lookups, so nothing seems wrong until the standby is needed. This file therefore tries that access as the
// agent's user. Permission bits alone would not tell, because of access control lists.

// A User is the account of the agent.
type User struct {
	Name   string
	UID    uint32
	GID    uint32
	Groups []uint32 // the supplementary ones
}

// User returns the account of the running agent, which is the owner of its socket.
func (a Agent) User() (User, error) {
	info, err := os.Stat(filepath.Join(a.RunDir, "admin.sock"))
	if err != nil {
		return User{}, err
	}
	owner := info.Sys().(*syscall.Stat_t)
	id := strconv.Itoa(int(owner.Uid))
	found := User{Name: id, UID: owner.Uid, GID: owner.Gid}
	account, err := user.LookupId(id)
	if err != nil {
		return found, nil // In a container, the agent may have only a number.
	}
	found.Name = account.Username
	groups, _ := account.GroupIds() // Without them, the access is tested with fewer rights than the agent has.
	for _, group := range groups {
		if gid, err := strconv.ParseUint(group, 10, 32); err == nil {
			found.Groups = append(found.Groups, uint32(gid))
		}
	}
	return found, nil
}

// A Permission is an option of test(1).
type Permission string

// The permissions that User.May can test.
const (
	MayRead   Permission = "-r"
	MayWrite  Permission = "-w"
	MaySearch Permission = "-x"
)

// Command returns a command that runs as the user. The caller must be root or that user.
func (u User) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, program, args...)
	if int(u.UID) != os.Geteuid() {
		command.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: u.UID, Gid: u.GID, Groups: u.Groups}}
	}
	return command
}

// May reports whether the user has a permission for a file. The caller must be root or that user.
func (u User) May(ctx context.Context, permission Permission, path string) (bool, error) {
	err := u.Command(ctx, "test", string(permission), path).Run()
	if exit, hasRun := errors.AsType[*exec.ExitError](err); hasRun && exit.ExitCode() == 1 {
		return false, nil
	}
	return err == nil, err
}

// AccessWarning returns a warning if the running agent cannot read the configuration of Postfix, and otherwise "". Only root can
// test that.
func (h *Host) AccessWarning(ctx context.Context) string {
	if h.Agent.Err != nil || os.Geteuid() != 0 {
		return ""
	}
	agent, err := h.Agent.User()
	if err != nil {
		return fmt.Sprintf("the agent's access to the configuration of Postfix was not tested: %v", err)
	}

	var unreadable, fixes []string
	for _, name := range []string{"main.cf", "master.cf", migration.RecordFile} {
		path := h.Settings.Path(name)
		if h.Files[path] == nil {
			continue
		}
		mayRead, err := agent.May(ctx, MayRead, path)
		if err != nil {
			return fmt.Sprintf("the agent's access to %s was not tested: %v", path, err)
		}
		if !mayRead {
			unreadable = append(unreadable, name)
			fixes = append(fixes, commandsToOpen(path)...)
		}
	}
	if len(unreadable) == 0 {
		return ""
	}
	slices.Sort(fixes)
	return fmt.Sprintf("the agent's user %s cannot read %s in %s, so the standby would defer all mail, and no change is checked against "+
		"this relay; give that user access through a group or an ACL, or run: %s",
		agent.Name, strings.Join(unreadable, " and "), h.Settings.Dir(), strings.Join(slices.Compact(fixes), " && "))
}

// commandsToOpen returns the shell commands that let all users read a file, as is usual for main.cf and master.cf.
func commandsToOpen(path string) []string {
	var commands []string
	if info, err := os.Stat(path); err == nil && info.Mode()&0o004 == 0 {
		commands = append(commands, "chmod o+r "+tablefile.ShellQuote(path))
	}
	for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.Mode()&0o001 == 0 {
			commands = append(commands, "chmod o+x "+tablefile.ShellQuote(dir))
		}
	}
	return commands
}
