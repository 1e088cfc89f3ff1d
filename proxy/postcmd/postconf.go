package postcmd

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/maincf"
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
	DaemonDirectory   string
	SyslogFacility    string
	SyslogName        string        // only AskPostfix sets it; empty if syslog_name is malformed
	IPCTimeout        time.Duration // zero if ipc_timeout is malformed
}

// AskPostfix reads the settings of the Postfix instance in configDir. An empty configDir means postconf's default. command is the
// full path of postconf(1) if there is no PATH, as in a service of master(8). Each of overrides is a name=value, as after -o in
// master.cf.
//
// Like a daemon of Postfix, it reads only main.cf. postconf only supplies the defaults, because it would refuse to work after a typing
// error in master.cf, which harms no mail until Postfix is reloaded.
func AskPostfix(ctx context.Context, command, configDir string, overrides []string) (Instance, error) {
	parameters, err := readParameters(ctx, command, configDir, overrides)
	if err != nil {
		return Instance{}, fmt.Errorf("read the settings of Postfix: %w", err)
	}
	var faults []error
	instance := NewInstance(func(name string) string {
		expansion, err := parameters.Expand(name)
		faults = append(faults, err)
		return expansion.Text
	})
	if err := cmp.Or(faults...); err != nil {
		return Instance{}, fmt.Errorf("read the settings of Postfix: %w", err)
	}
	// A mistake in the name for the log must not stop the lookups.
	if name, err := parameters.Expand("syslog_name"); err == nil {
		instance.SyslogName = name.Text
	}
	return instance, nil
}

// readParameters returns the parameters that a daemon has. See AskPostfix for the arguments.
func readParameters(ctx context.Context, command, configDir string, overrides []string) (*maincf.Parameters, error) {
	builtin, err := AskDefaults(ctx, command)
	if err != nil {
		return nil, err
	}
	configDir = cmp.Or(configDir, os.Getenv("MAIL_CONFIG"), builtin["config_directory"])
	defaults, err := maincf.NewDefaults(configDir, builtin)
	if err != nil {
		return nil, err
	}

	awaitCoolDown(ctx, configDir) // The file may still be incomplete.
	path := filepath.Join(configDir, "main.cf")
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	main := maincf.ParseMain(path, string(text))
	if len(main.Faults) > 0 {
		return nil, main.Faults[0]
	}
	options := maincf.ParseMain("option -o", strings.Join(overrides, "\n"))
	return defaults.With(slices.Concat(main.Assignments, options.Assignments))
}

// NewInstance returns the settings of an instance, given a function that returns the expanded value of a parameter.
func NewInstance(value func(parameter string) string) Instance {
	instance := Instance{
		MailVersion:       value("mail_version"),
		SMTPUTF8:          maincf.IsYes(value("smtputf8_enable")),
		ReadMaps:          value("proxy_read_maps"),
		WriteMaps:         value("proxy_write_maps"),
		ProxywriteService: value("proxywrite_service_name"),
		MailOwner:         value("mail_owner"),
		QueueDirectory:    value("queue_directory"),
		ConfigDirectory:   value("config_directory"),
		DaemonDirectory:   value("daemon_directory"),
		SyslogFacility:    value("syslog_facility"),
		IPCTimeout:        parseTimeout(value("ipc_timeout")),
	}
	if AtLeast(instance.MailVersion, 3, 11) {
		for _, class := range dict.Words(value("smtpd_restriction_classes")) {
			instance.ReadMaps += " " + value(class)
		}
	}
	return instance
}

// parseTimeout parses a time of main.cf whose default unit is seconds. It returns zero for a malformed one, which Postfix's own
// daemons report.
func parseTimeout(value string) time.Duration {
	if _, err := strconv.Atoi(value); err == nil {
		value += "s"
	}
	timeout, _ := dict.ParseDuration(value)
	return timeout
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

// Postconf returns the lines "name = value" that postconf(1) prints with these arguments.
func Postconf(ctx context.Context, configDir string, args ...string) (map[string]string, error) {
	var out strings.Builder
	if said, err := RunPostfix(ctx, configDir, "postconf", nil, &out, args...); err != nil {
		return nil, CommandError("postconf", said, err)
	}
	return maps.Collect(ParsePostconf(out.String())), nil
}

// ParsePostconf yields the name and the value of each line "name = value" that postconf(1) has printed. A line without "=",
// as from "postconf -m", is a name with an empty value. postconf prints no line for a parameter that it does not know.
func ParsePostconf(output string) iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for line := range strings.Lines(output) {
			name, value, _ := strings.Cut(line, "=")
			if !yield(strings.Trim(name, dict.Blanks), strings.Trim(value, dict.Blanks)) {
				return
			}
		}
	}
}
