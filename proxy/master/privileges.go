package master

import (
	"fmt"
	"os/user"
	"strconv"
	"syscall"
)

// An Account is a user and the groups of that user.
type Account struct {
	UID, GID int
	Groups   []int
}

// LookupAccount finds a user by name. It must be called before the root directory changes.
func LookupAccount(name string) (Account, error) {
	u, err := user.Lookup(name)
	if err != nil {
		return Account{}, fmt.Errorf("look up user %s: %w", name, err)
	}
	groups, err := u.GroupIds()
	if err != nil {
		return Account{}, fmt.Errorf("look up groups of user %s: %w", name, err)
	}
	ids := append([]string{u.Uid, u.Gid}, groups...)
	numbers := make([]int, len(ids))
	for i, id := range ids {
		if numbers[i], err = strconv.Atoi(id); err != nil {
			return Account{}, fmt.Errorf("look up user %s: bad id %q", name, id)
		}
	}
	return Account{UID: numbers[0], GID: numbers[1], Groups: numbers[2:]}, nil
}

// DropPrivileges changes the groups, the root directory and the user of the process, in this order, as Postfix does.
// With a nil account it keeps user and groups. With an empty root it keeps the root directory.
func DropPrivileges(account *Account, root string) error {
	if account != nil {
		if err := syscall.Setgroups(account.Groups); err != nil {
			return fmt.Errorf("set groups %v: %w", account.Groups, err)
		}
		if err := syscall.Setgid(account.GID); err != nil {
			return fmt.Errorf("set group %d: %w", account.GID, err)
		}
	}
	if root != "" {
		if err := syscall.Chroot(root); err != nil {
			return fmt.Errorf("chroot to %s: %w", root, err)
		}
		if err := syscall.Chdir("/"); err != nil {
			return fmt.Errorf("change directory to the new root: %w", err)
		}
	}
	if account != nil {
		if err := syscall.Setuid(account.UID); err != nil {
			return fmt.Errorf("set user %d: %w", account.UID, err)
		}
	}
	return nil
}
