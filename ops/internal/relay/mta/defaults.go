package mta

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"postraft/ops/internal/postfix/parameter"
	"postraft/proxy"
)

// builtinMarker is the file with which a configuration directory lets an agent use the built-in defaults. The directory of
// "postraft dev --demo" has it, so that route also works on a machine without Postfix.
const builtinMarker = "builtin-defaults"

// A release has what a version of Postfix contributes to a configuration.
type release struct {
	defaults   map[string]string // unexpanded; those that depend on the host do not count
	tableTypes []string          // nil if every type is available
}

// builtinRelease returns the release that stands in for a Postfix that is not installed.
func builtinRelease() release {
	return release{defaults: parameter.Defaults()}
}

// installedRelease asks postconf(1) for its defaults and table types.
func installedRelease(ctx context.Context) (release, error) {
	// postconf gets an empty, old main.cf. It would wait for a new one, and refuse one that names the addresses or users of
	// another host.
	dir, err := os.MkdirTemp("", "postraft")
	if err != nil {
		return release{}, err
	}
	defer os.RemoveAll(dir)
	mainCF := filepath.Join(dir, "main.cf")
	if err := os.WriteFile(mainCF, nil, 0o600); err != nil {
		return release{}, err
	}
	past := time.Now().Add(-time.Hour)
	if err := os.Chtimes(mainCF, past, past); err != nil {
		return release{}, err
	}

	defaults, err := proxy.Postconf(ctx, dir, "-d")
	if err != nil {
		return release{}, err
	}
	tableTypes, err := proxy.Postconf(ctx, dir, "-m")
	if err != nil {
		return release{}, err
	}
	return release{
		defaults:   defaults,
		tableTypes: slices.Sorted(maps.Keys(tableTypes)),
	}, nil
}

// version returns the version of Postfix, such as 3.7.11.
func (r release) version() string {
	return r.defaults["mail_version"]
}

// hasPostconf reports whether postconf(1) is installed.
func hasPostconf() bool {
	_, err := os.Stat(proxy.PostfixCommand("postconf"))
	return !errors.Is(err, fs.ErrNotExist)
}

// UsesBuiltinDefaults reports whether an agent reads the configuration in dir without postconf(1). The directory must ask
// for that: the defaults of a real instance depend on its version and host, and an agent never guesses them.
func UsesBuiltinDefaults(dir string) bool {
	if dir == "" {
		return false
	}
	_, err := os.Stat(filepath.Join(dir, builtinMarker))
	return err == nil && !hasPostconf()
}
