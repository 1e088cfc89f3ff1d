package apply

// All users can usually read a mirror. The mirror of a private table, such as one with the mode 640, must stay private. So it gets a model
// before the agent first writes it: an empty file whose permissions the mirror inherits. The model belongs to the agent, and its access
// control list admits those who could read the original.

import (
	"errors"
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"strings"
	"syscall"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/host/acl"
	"postraft/ops/mirror"
)

// keepMirrorsPrivate creates the model for each mirror of a plan whose original is private, unless that exists.
func (r *Relay) keepMirrorsPrivate(p *plan.Plan) error {
	for _, t := range p.Tables {
		if t.Mirror == "" {
			continue
		}
		original := p.PrivateOriginal(t)
		if original == "" {
			continue
		}
		agent, err := r.Host.Agent.User()
		if err != nil {
			return err
		}
		_, path, _ := strings.Cut(t.Mirror, ":")
		if err := createModel(mirror.ModelPath(path), agent, readersOf(original, p.Settings.Value("mail_owner"))); err != nil {
			return err
		}
	}
	return nil
}

// readersOf returns those who may need a private table besides root: its group, and Postfix's own user, as which virtual(8) opens its tables.
// Each is left out unless it can read the file.
func readersOf(path, mailOwner string) []acl.Grantee {
	const groupMayRead, othersMayRead = 0o040, 0o004
	var readers []acl.Grantee
	if info, err := os.Stat(path); err == nil && info.Mode()&(groupMayRead|othersMayRead) == groupMayRead {
		readers = append(readers, acl.Group(info.Sys().(*syscall.Stat_t).Gid))
	}
	account, err := user.Lookup(mailOwner)
	if err != nil || acl.FindObstacle(path, account) != "" {
		return readers
	}
	if uid, err := strconv.ParseUint(account.Uid, 10, 32); err == nil {
		readers = append(readers, acl.User(uint32(uid)))
	}
	return readers
}

// createModel creates an empty file that only its owner and some readers can read. It leaves an existing one as it is.
func createModel(path string, owner observe.User, readers []acl.Grantee) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	errs := []error{file.Chown(int(owner.UID), int(owner.GID))}
	for _, reader := range readers {
		errs = append(errs, acl.Grant(file, reader, acl.Read))
	}
	if err := errors.Join(errs...); err != nil {
		return errors.Join(err, os.Remove(path)) // The next run must not take it for complete.
	}
	return nil
}
