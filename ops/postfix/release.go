package postfix

// postconf(1) is asked only for what the files of an instance cannot say: the defaults of the installed version, and its table types. It
// never reads those files itself, so its answers belong to the text of a snapshot even while somebody edits them.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/parameter"
	"postraft/proxy/postcmd"
)

// StandardDir is the configuration directory on a host without Postfix.
const StandardDir = "/etc/postfix"

// postconfTimeout ends a run of postconf(1) that hangs, for example in the lookup of a host name in inet_interfaces.
const postconfTimeout = 15 * time.Second

// ErrRefused means that the installed Postfix finds a fatal error in main.cf, as each of its daemons would. The cause may lie outside
// the file, as with an unknown user or a network interface that is down.
var ErrRefused = errors.New("main.cf is refused")

// ErrPostconf means that postconf(1) is installed, but does not work.
var ErrPostconf = errors.New("postconf cannot be used")

// A Release has what a version of Postfix contributes to a configuration.
type Release struct {
	// Defaults are unexpanded. Unless Postfix is installed, they are only those that traces and checks read.
	Defaults    map[string]string
	IsInstalled bool
}

// BuiltinRelease returns the release that stands in for a Postfix that is not installed, as in the agent's container.
func BuiltinRelease() Release {
	return Release{Defaults: parameter.Defaults()}
}

// FindRelease returns the installed release, or else the built-in one. The error, which comes with the latter, wraps
// ErrPostconf.
func FindRelease(ctx context.Context) (Release, error) {
	if fsutil.IsMissing(postconfPath()) {
		return BuiltinRelease(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, postconfTimeout)
	defer cancel()
	defaults, err := postcmd.AskDefaults(ctx, "postconf")
	if err != nil {
		return BuiltinRelease(), fmt.Errorf("%w (%w)", ErrPostconf, err)
	}
	return Release{Defaults: defaults, IsInstalled: true}, nil
}

func postconfPath() string {
	return postcmd.PostfixCommand("postconf")
}

// Version returns the version of Postfix, such as 3.7.11.
func (r Release) Version() string {
	return r.Defaults["mail_version"]
}

// DefaultDir returns the configuration directory of the default instance.
func (r Release) DefaultDir() string {
	return cmp.Or(r.Defaults["config_directory"], StandardDir)
}

// TableTypes returns the sorted table types that the installed Postfix has with the given text of main.cf. The error wraps ErrRefused if
// that text is at fault.
func TableTypes(ctx context.Context, mainCF string) ([]string, error) {
	dir, err := os.MkdirTemp("", "postraft")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	path := Files{Dir: dir}.MainPath()
	if err := os.WriteFile(path, []byte(mainCF), 0o600); err != nil {
		return nil, err
	}
	past := time.Now().Add(-time.Hour) // postconf waits for a file that has just been written.
	if err := os.Chtimes(path, past, past); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, postconfTimeout)
	defer cancel()
	var out strings.Builder
	stderr, err := postcmd.RunPostfix(ctx, dir, "postconf", nil, &out, "-m")
	if exit, hasExited := errors.AsType[*exec.ExitError](err); hasExited && exit.ExitCode() == 1 {
		reason := postcmd.CommandError("postconf", stderr, err).Error()
		return nil, fmt.Errorf("%w: %s", ErrRefused, strings.ReplaceAll(reason, dir+string(filepath.Separator), ""))
	}
	if err != nil {
		return nil, postcmd.CommandError("postconf", stderr, err)
	}
	return slices.Sorted(strings.FieldsSeq(out.String())), nil
}
