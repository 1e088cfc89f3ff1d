package mta

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"os/user"
	"strings"

	"postraft/ops/route"
)

// getentNotFound is the exit code of getent(1) for an unknown key.
const getentNotFound = 2

// LookupAccount answers like the table unix:passwd.byname. Without cgo, Go reads only /etc/passwd, so getent(1) is asked for the accounts
// that come from other sources of the name service switch, such as sssd or LDAP.
func LookupAccount(ctx context.Context, name string) (route.Answer, error) {
	if account, err := user.Lookup(name); err == nil {
		return route.Answer{Found: true, Value: account.Username, Home: account.HomeDir}, nil
	}
	// getent would take a number for a user ID, and a leading hyphen for an option.
	if strings.Trim(name, "0123456789") == "" || strings.HasPrefix(name, "-") {
		return route.Answer{}, nil
	}

	out, err := exec.CommandContext(ctx, "getent", "passwd", name).Output()
	if exit, hasExited := errors.AsType[*exec.ExitError](err); hasExited && exit.ExitCode() == getentNotFound {
		return route.Answer{}, nil
	}
	if err != nil {
		return route.Answer{}, fmt.Errorf("look up an account with getent: %w", err)
	}
	fields := strings.Split(string(out), ":")
	if len(fields) <= passwdHomeField {
		return route.Answer{}, errors.New("look up an account with getent: its output is not a line of passwd(5)")
	}
	return route.Answer{Found: true, Value: fields[0], Home: fields[passwdHomeField]}, nil
}
