package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"postraft/dict"
)

// An Instance has the settings of a Postfix instance that matter here, as postconf(1) prints them.
type Instance struct {
	MailVersion       string
	SMTPUTF8          bool
	ReadMaps          string // proxy_read_maps, expanded; since 3.11 also the values of all smtpd_restriction_classes
	WriteMaps         string // proxy_write_maps, expanded
	ProxywriteService string
	MailOwner         string
	QueueDirectory    string
	ConfigDirectory   string
}

// AskPostfix reads the settings of the Postfix instance in configDir with postconf(1). An empty configDir means
// postconf's default. command is the full path of postconf if there is no PATH, as in a service of master(8). Each of
// overrides is a name=value, as after -o in master.cf.
func AskPostfix(ctx context.Context, command, configDir string, overrides []string) (Instance, error) {
	ask := func(names ...string) ([]string, error) {
		args := []string{"-x", "-h"}
		for _, o := range overrides {
			args = append(args, "-o", o)
		}
		var out strings.Builder
		if said, err := RunPostfix(ctx, configDir, command, nil, &out, append(args, names...)...); err != nil {
			return nil, fmt.Errorf("ask %s about Postfix: %w", command, CommandError(command, said, err))
		}
		return strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n"), nil
	}
	names := []string{"mail_version", "smtputf8_enable", "proxy_read_maps", "proxy_write_maps",
		"proxywrite_service_name", "mail_owner", "queue_directory", "config_directory", "smtpd_restriction_classes"}
	// postconf prints one line for each value. For a name that this version of Postfix does not know it prints only a
	// warning. Then the lines cannot be matched with the names, and each name needs a call of its own.
	values, err := ask(names...)
	if err != nil {
		return Instance{}, err
	}
	if len(values) != len(names) {
		values = values[:0]
		for _, name := range names {
			v, err := ask(name)
			if err != nil {
				return Instance{}, err
			}
			values = append(values, strings.Join(v, " "))
		}
	}
	i := Instance{
		MailVersion: values[0], SMTPUTF8: values[1] == "yes", ReadMaps: values[2], WriteMaps: values[3],
		ProxywriteService: values[4], MailOwner: values[5], QueueDirectory: values[6], ConfigDirectory: values[7],
	}
	if i.MailVersion == "" {
		return i, errors.New("ask postconf about Postfix: no mail_version")
	}
	if classes := dict.Words(values[8]); len(classes) > 0 && AtLeast(i.MailVersion, 3, 11) {
		lists, err := ask(classes...)
		if err != nil {
			return i, err
		}
		i.ReadMaps += " " + strings.Join(lists, " ")
	}
	return i, nil
}

// AtLeast reports whether a mail_version, such as 3.7.11 or 3.12-20260821, is at least major.minor. A version that
// cannot be parsed counts as 3.7.
func AtLeast(version string, major, minor int) bool {
	first, rest, _ := strings.Cut(version, ".")
	end := strings.IndexFunc(rest, func(r rune) bool { return r < '0' || r > '9' })
	if end < 0 {
		end = len(rest)
	}
	have, err1 := strconv.Atoi(first)
	haveMinor, err2 := strconv.Atoi(rest[:end])
	if err1 != nil || err2 != nil {
		have, haveMinor = 3, 7
	}
	return have > major || have == major && haveMinor >= minor
}

// SetVersion sets the fields that depend on the version of Postfix.
func (s *Service) SetVersion(mailVersion string) {
	s.Announce = AtLeast(mailVersion, 3, 6)
	s.Postfix311 = AtLeast(mailVersion, 3, 11)
}

// failure matches the line in which a Postfix command says why it failed. The line begins with the command's name or path.
var failure = regexp.MustCompile(`(?m)^[^:\n]*: (?:fatal|panic|error): (.*)`)

// CommandError returns the reason that a failed Postfix command wrote to standard error, or else err.
func CommandError(command, said string, err error) error {
	if reason := failure.FindStringSubmatch(said); reason != nil {
		return errors.New(reason[1])
	}
	if line, _, _ := strings.Cut(strings.TrimSpace(said), "\n"); line != "" {
		return fmt.Errorf("%s: %w: %s", command, err, line)
	}
	return fmt.Errorf("%s: %w", command, err)
}

// PostfixCommand returns the path of a Postfix command. It also looks in /usr/sbin, which is often not in the PATH of
// services and users.
func PostfixCommand(name string) string {
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	return filepath.Join("/usr/sbin", name)
}

// RunPostfix runs a Postfix command for the instance with this configuration directory; empty means the default. said is what
// the command wrote to standard error.
func RunPostfix(ctx context.Context, configDir, command string, in io.Reader, out io.Writer,
	args ...string) (said string, err error) {
	if configDir != "" {
		args = append([]string{"-c", configDir}, args...)
		if filepath.Base(command) == "postconf" {
			awaitCoolDown(ctx, configDir)
		}
	}
	cmd := exec.CommandContext(ctx, PostfixCommand(command), args...)
	cmd.WaitDelay = time.Second
	var stderr strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, out, &stderr
	err = cmd.Run()
	return stderr.String(), cmp.Or(ctx.Err(), err)
}

// Postconf returns the lines "name = value" that postconf(1) prints with these arguments.
func Postconf(ctx context.Context, configDir string, args ...string) (map[string]string, error) {
	var out strings.Builder
	if said, err := RunPostfix(ctx, configDir, "postconf", nil, &out, args...); err != nil {
		return nil, CommandError("postconf", said, err)
	}
	values := map[string]string{}
	for line := range strings.Lines(out.String()) {
		name, value, _ := strings.Cut(line, " =")
		values[name] = strings.TrimSpace(value)
	}
	return values, nil
}

// FoundNothing reports whether "postmap -q" has ended with err only because it found no key. A failure has the same exit status.
func FoundNothing(said string, err error) bool {
	exit, ok := errors.AsType[*exec.ExitError](err)
	return ok && exit.ExitCode() == 1 && !failure.MatchString(said)
}

// Postmap looks up a key with postmap(1). The key goes to standard input, so it cannot be taken for an option.
func Postmap(ctx context.Context, configDir, table, key string) (value string, found bool, err error) {
	if strings.ContainsAny(key, "\n\x00") {
		return "", false, errors.New("postmap cannot look up a key with a line break or NUL")
	}
	var out strings.Builder
	said, err := RunPostfix(ctx, configDir, "postmap", strings.NewReader(key+"\n"), &out, "-q", "-", "--", table)
	if FoundNothing(said, err) {
		return "", false, nil
	} else if err != nil {
		return "", false, CommandError("postmap", said, err)
	}
	return strings.TrimSuffix(strings.TrimPrefix(out.String(), key+"\t"), "\n"), true, nil
}
