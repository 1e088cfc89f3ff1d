package load

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/postfix/cfedit"
)

// postmap(1) runs as root and outside the chroot jail, so its success says little about a daemon. For example, "hosts = unix:/sql/db.sock"
// names one socket for postmap, and another, below the queue directory, for a chrooted smtpd(8).
//
// This file therefore lets a genuine daemon make the lookup. It starts trivial-rewrite(8) in stand-alone mode, with the chroot and the
// proxymap service of a given service, and with the table as its only one. That daemon resolves one address and exits. It handles no mail,
// and needs no running master(8) unless the table is proxied.

const (
	// testAddress has enough parts for each placeholder that a query is likely to use.
	testAddress = "postraft@test.example.invalid"

	// daemonTimeout exceeds the ten seconds after which Postfix tries the next LDAP server.
	daemonTimeout = 15 * time.Second

	// resolveFlagFail is RESOLVE_FLAG_FAIL of resolve_clnt.h, with which trivial-rewrite(8) reports a failed lookup.
	resolveFlagFail = 1 << 3
)

// TryAsDaemon returns an error if a lookup in a table fails for the daemon of a service. It needs root.
func TryAsDaemon(ctx context.Context, settings *observe.Settings, service observe.Service, table string) error {
	ctx, cancel := context.WithTimeout(ctx, daemonTimeout)
	defer cancel()
	daemon := exec.CommandContext(ctx, settings.DaemonPath("trivial-rewrite"), daemonArguments(settings, service, table)...)
	daemon.Env = []string{"MAIL_CONFIG=" + settings.Dir()}
	daemon.Stdin = strings.NewReader("request\x00resolve\x00sender\x00\x00address\x00" + testAddress + "\x00\x00")
	var log bytes.Buffer
	daemon.Stderr = &log
	daemon.WaitDelay = time.Second

	reply, err := daemon.Output()
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("no answer within %v", daemonTimeout)
	case err != nil:
		return fmt.Errorf("%w: %s", err, firstMessage(log.String()))
	case !isResolved(string(reply)):
		return fmt.Errorf("the lookup fails: %s", firstMessage(log.String()))
	default:
		return nil
	}
}

// daemonArguments returns the command line of trivial-rewrite(8). -S selects stand-alone mode, -u drops the privileges, and -V copies
// the log to standard error.
func daemonArguments(settings *observe.Settings, service observe.Service, table string) []string {
	arguments := []string{"-S", "-u", "-V"}
	if settings.IsChrooted(service) {
		arguments = append(arguments, "-c")
	}
	options := []string{
		"syslog_name=postraft/adopt",
		"maillog_file=",
		"proxymap_service_name=" + settings.ProxymapServiceOf(service),
		// The static table ends the search after its first key. A later one, @domain, may be deferred while some raft table is stale.
		"relocated_maps=" + strings.ReplaceAll(table, "$", "$$") + ", static:found",
		"mydestination=",
		"relay_domains=",
		"virtual_alias_domains=",
		"virtual_mailbox_domains=",
		"transport_maps=",
		"sender_dependent_relayhost_maps=",
		"sender_dependent_default_transport_maps=",
	}
	for _, option := range options {
		arguments = append(arguments, "-o", option)
	}
	return arguments
}

// isResolved reports whether a reply of trivial-rewrite(8) is a success. The reply has NUL-terminated names and values, and its last
// attribute has the flags of the result.
func isResolved(reply string) bool {
	fields := strings.Split(strings.TrimRight(reply, "\x00"), "\x00")
	flags, err := strconv.Atoi(fields[len(fields)-1])
	return err == nil && flags&resolveFlagFail == 0
}

// firstMessage returns the first line of a daemon's log, without the daemon's name.
func firstMessage(log string) string {
	line, _, _ := strings.Cut(log, "\n")
	_, message, _ := strings.Cut(line, ": ")
	return strings.TrimPrefix(message, "warning: ")
}

// TryServerAsDaemon is TryAsDaemon for an SQL or LDAP table that the daemon opens itself. The setting "domain" would keep the test
// address from reaching the server, so such a table is tried with a temporary file that lacks the setting.
func TryServerAsDaemon(ctx context.Context, settings *observe.Settings, service observe.Service, table dict.Name) error {
	text, err := os.ReadFile(table.Map)
	if err != nil {
		return err
	}
	if _, hasDomain := cfedit.ParseMain(text).Value("domain"); !hasDomain {
		return TryAsDaemon(ctx, settings, service, table.String())
	}
	return tryWithoutDomain(ctx, settings, service, table, text)
}

// TryLoginAsDaemon is TryServerAsDaemon with a query that any server can answer. A failure is therefore one of the connection or the
// login, and applies to all tables that have the same.
func TryLoginAsDaemon(ctx context.Context, settings *observe.Settings, service observe.Service, table dict.Name) error {
	text, err := os.ReadFile(table.Map)
	if err != nil {
		return err
	}
	file := cfedit.ParseMain(text)
	if table.Type == "ldap" {
		file.Set("query_filter", "(cn=%s)")
		file.Set("scope", "base") // A server may refuse a wider search for an attribute that has no index.
	} else {
		file.Set("query", "SELECT '%s'")
	}
	return tryWithoutDomain(ctx, settings, service, table, file.Bytes())
}

// tryWithoutDomain is TryAsDaemon for a temporary file in place of the table's own. It has the given text, but no setting "domain".
func tryWithoutDomain(ctx context.Context, settings *observe.Settings, service observe.Service, table dict.Name, text []byte) error {
	dir, err := os.MkdirTemp("", "postraft-adopt")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	table.Map = filepath.Join(dir, filepath.Base(table.Map))
	file := cfedit.ParseMain(text)
	file.Set("domain", "")
	if err := os.WriteFile(table.Map, file.Bytes(), 0o600); err != nil {
		return err
	}
	// Postfix would wait for a new file, which may still be written.
	if err := os.Chtimes(table.Map, time.Time{}, time.Now().Add(-time.Minute)); err != nil {
		return err
	}
	return TryAsDaemon(ctx, settings, service, table.String())
}
