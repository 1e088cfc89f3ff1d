package postcmd

// This file asks postconf(1) for the default of every parameter.
//
// "postconf -d" prints them, but it derives the default of myhostname from the name of the host, and fails if that is not a valid
// hostname, such as 730615, 192.0.2.1 or "mx.example.com.". Postfix itself runs on such a host, provided that main.cf sets myhostname. So
// the defaults are then taken from a temporary instance whose main.cf sets nothing else.

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"postraft/dict/mailaddr"
)

// AskDefaults returns the unexpanded defaults of the installed Postfix. It works whatever the files of an instance contain, and
// whatever the host is called. The result may lack myhostname, mydomain and mynetworks, which package maincf derives from the host. See
// AskPostfix for command.
func AskDefaults(ctx context.Context, command string) (map[string]string, error) {
	// A postconf that fails sleeps for a second, during which mail would wait. So it is not tried if the name is sure to make it fail.
	hostname, err := os.Hostname()
	if err == nil && mailaddr.IsHostname(hostname) {
		// Even with -d, postconf parses master.cf. It only warns about a directory that has none.
		defaults, err := askParameters(ctx, command, os.DevNull, "-d")
		if err == nil || ctx.Err() != nil {
			return defaults, err
		}
	}
	return askTemporaryInstance(ctx, command)
}

// askTemporaryInstance returns the defaults without using the name of the host.
func askTemporaryInstance(ctx context.Context, command string) (map[string]string, error) {
	dir, err := os.MkdirTemp("", "postraft")
	if err != nil {
		return nil, fmt.Errorf("create a temporary main.cf, because postconf -d does not work on this host: %w", err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "main.cf")
	if err := os.WriteFile(path, []byte("myhostname = host.invalid\n"), 0o600); err != nil {
		return nil, err
	}
	past := time.Now().Add(-time.Hour) // postconf waits for a file that has just been written.
	if err := os.Chtimes(path, past, past); err != nil {
		return nil, err
	}
	defaults, err := askParameters(ctx, command, dir)
	if err != nil {
		return nil, err
	}
	delete(defaults, "myhostname")
	delete(defaults, "mydomain")
	delete(defaults, "mynetworks")

	// So far, config_directory is the temporary directory. postconf -d works for parameters that do not need the name of the host.
	byName, err := askParameters(ctx, command, os.DevNull, "-d", "config_directory", "mail_version")
	if err != nil {
		return nil, err
	}
	defaults["config_directory"] = byName["config_directory"]
	return defaults, nil
}

// askParameters returns the parameters that postconf prints for an instance. They must include mail_version, which shows that the
// command really is postconf.
func askParameters(ctx context.Context, command, configDir string, args ...string) (map[string]string, error) {
	var out strings.Builder
	stderr, err := RunPostfix(ctx, configDir, command, nil, &out, args...)
	if err != nil {
		return nil, CommandError(command, stderr, err)
	}
	parameters := maps.Collect(ParsePostconf(out.String()))
	if parameters["mail_version"] == "" {
		return nil, fmt.Errorf("%s prints no mail_version", command)
	}
	return parameters, nil
}
