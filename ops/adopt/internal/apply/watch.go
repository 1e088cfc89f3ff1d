package apply

// The agent does not run as root, and a list manager usually hides its files from other users. This file lets the agent read a file that
// it is to watch. It uses access control lists, because a group would also let it write, and would take effect only after its restart.

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"postraft/dict/tablefile"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/host/acl"
	"postraft/ops/postfix/dbfile"
)

// The permission bits of the group. In a file with an ACL, they limit the rights of all users that the ACL names.
const (
	groupRights  = 0o070
	groupMayRead = 0o040
)

// grantAccessToWatchedFiles makes sure that the agent can read some files. It returns a note for each that has needed a further right.
func (r *Relay) grantAccessToWatchedFiles(ctx context.Context, files []api.AdoptedFile) (notes []string, err error) {
	for _, file := range files {
		agent, err := r.Host.Agent.User()
		if err != nil {
			return nil, err
		}
		couldRead, err := agent.May(ctx, observe.MayRead, file.Path)
		if err != nil {
			return nil, err
		}
		survivesReplacement, err := grantWatchAccess(ctx, agent, file)
		if err != nil {
			return nil, api.Errorf(api.Config, "let the agent's user %s read %s: %v", agent.Name, file.Path, err).
				Advise("the configuration was not changed; give that user access yourself, and repeat the command")
		}
		if err := r.checkAgentAccess(ctx, file); err != nil {
			return nil, err
		}
		if !couldRead {
			notes = append(notes, fmt.Sprintf("an ACL now lets the agent's user %s read %s", agent.Name, file.Path))
		}
		if !survivesReplacement {
			advice := adoptedfile.LastingAccessAdvice(cmp.Or(file.Database, file.Path), "the user "+agent.Name)
			notes = append(notes, fmt.Sprintf("%s; otherwise, run this after each update: setfacl -m u:%s:r %s",
				advice, agent.Name, tablefile.ShellQuote(file.Path)))
		}
	}
	return notes, nil
}

// checkAgentAccess asks the running agent to open a file. The rights of its user do not prove that it can, because systemd or a container
// may hide the file from that process.
func (r *Relay) checkAgentAccess(ctx context.Context, file api.AdoptedFile) error {
	failures, err := r.config.Agent.CheckFileAccess(ctx, []api.AdoptedFile{file})
	if err != nil {
		return err
	}
	why, hasFailed := failures[file.Table]
	if !hasFailed {
		return nil
	}
	return api.Errorf(api.Config, "--watch %s: the running agent cannot read the file, although its user may: %s", file.Table, why).
		Advise("the configuration was not changed; the agent's systemd unit hides /home, /root and /tmp; move the file, or run "+
			`"systemctl edit postraft", set ProtectHome=tmpfs and BindReadOnlyPaths=%s under [Service], and restart the agent; `+
			"in a container, mount that directory", filepath.Dir(file.Path))
}

// grantWatchAccess grants a user what it lacks to watch a file: the rights to search each directory on the way, to list the file's directory,
// and to read the file. survivesReplacement is false if the user would be unable to read a new file that is renamed into its place.
func grantWatchAccess(ctx context.Context, agent observe.User, file api.AdoptedFile) (survivesReplacement bool, err error) {
	if err := grantSearchAccess(ctx, agent, filepath.Dir(file.Path)); err != nil {
		return false, err
	}
	dir, err := filepath.EvalSymlinks(filepath.Dir(file.Path))
	if err != nil {
		return false, err
	}

	// The kernel reports the changes in a directory only to those who may list it.
	mayList, err := agent.May(ctx, observe.MayRead, dir)
	if err != nil {
		return false, err
	}
	if !mayList {
		if err := grant(agent, dir, acl.Read|acl.Search); err != nil {
			return false, err
		}
	}

	mayRead, err := agent.May(ctx, observe.MayRead, file.Path)
	if err != nil || mayRead {
		return mayRead, err
	}
	survivesReplacement, err = grantSuccessors(agent, dir, file) // This takes the mode of the file before the grant widens its mask.
	if err != nil {
		return false, err
	}
	return survivesReplacement, grant(agent, file.Path, acl.Read)
}

// grantSearchAccess grants a user the right to search a directory and those on the way to it, where it lacks that.
func grantSearchAccess(ctx context.Context, agent observe.User, dir string) error {
	resolved, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return err
	}
	// The user needs both the way to a symbolic link and that to its target.
	for _, step := range slices.Concat(wayTo(resolved), wayTo(dir)) {
		maySearch, err := agent.May(ctx, observe.MaySearch, step)
		if err != nil {
			return err
		}
		if !maySearch {
			if err := grant(agent, step, acl.Search); err != nil {
				return err
			}
		}
	}
	return nil
}

// wayTo returns /etc and /etc/postfix for /etc/postfix.
func wayTo(dir string) []string {
	parent := filepath.Dir(dir)
	if parent == dir {
		return nil
	}
	return append(wayTo(parent), dir)
}

// grant follows no symbolic link, with which the owner of the directory could have any file of the host opened to the agent.
func grant(agent observe.User, path string, rights acl.Rights) error {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := acl.Grant(file, acl.User(agent.UID), rights); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// grantSuccessors lets the user read the files that a generator renames into the place of the present one. That concerns all new files of
// the directory, so it is done only in the generator's own, and never in one of root such as /etc/postfix. It reports whether
// the user will be able to read a new file that has the mode of the present one.
func grantSuccessors(agent observe.User, dirPath string, file api.AdoptedFile) (bool, error) {
	dir, err := os.OpenFile(dirPath, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return false, err
	}
	defer dir.Close()
	dirInfo, err := dir.Stat()
	if err != nil {
		return false, err
	}
	if dirInfo.Sys().(*syscall.Stat_t).Uid == 0 {
		return false, nil
	}
	info, err := os.Stat(file.Path)
	if err != nil {
		return false, err
	}
	mode := info.Mode().Perm()

	// postmap(1) lets no group write to a database, but the new versions of its text must keep that right.
	if database, isDatabase := dbfile.ParseName(file.Database); isDatabase {
		if text, err := os.Stat(database.Map); err == nil {
			mode |= text.Mode() & groupRights
		}
	}
	return info.Mode()&groupMayRead != 0, acl.GrantNewFiles(dir, acl.User(agent.UID), mode)
}
