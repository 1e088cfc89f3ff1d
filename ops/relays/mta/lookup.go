package mta

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"postraft/dict"
	"postraft/ops/route"
	"postraft/proxy/master"
)

var (
	// patternTable matches the tables in which Postfix looks up only whole addresses and names,
	// never their parts.
	patternTable = regexp.MustCompile(`^(proxy:|debug:|(union|pipe)map:\{\s*)*(cidr|regexp|pcre|tcp|socketmap|randmap|fail):`)

	// proxiedMember matches the prefix of a member that would send its lookups to Postfix's own proxymap service, as in
	// unionmap:{proxy:mysql:/etc/postfix/alias.cf}.
	proxiedMember = regexp.MustCompile(`([{,:\s])proxy:`)

	// substitutingRule matches a rule whose result contains $1, ${1} or $(1).
	substitutingRule = regexp.MustCompile(`(?m)^\s*[^#\s].*\$[{(]?\d`)
)

// IsPatternTable reports whether Postfix looks up only whole addresses and names in a table outside postraft.
func IsPatternTable(table string) bool {
	return patternTable.MatchString(table)
}

// passwdHomeField is the index of the home directory in a line of passwd(5).
const passwdHomeField = 5

// A RaftLookup answers a query from the named raft table.
type RaftLookup func(table string, query route.Query, flags dict.Flags) (route.Answer, error)

// RaftTables gives access to the raft tables, which may also be a version of them that is not committed.
type RaftTables struct {
	Lookup RaftLookup
	Exists func(table string) bool
}

// Tracer returns a tracer that reads the tables and files of the instance with the privileges of the agent. It knows no raft tables; see
// Setup.WithRaftTables. Like the Instance, it is not safe for concurrent use. Use it within Batch if a trace may need many keys.
func (i *Instance) Tracer(ctx context.Context) route.Tracer {
	return route.Tracer{
		Config: i.Config,
		Lookup: func(query route.Query) (route.Answer, error) {
			answer, err := i.lookup(ctx, query)
			if ctx.Err() != nil {
				// The trace continues with an unknown answer. Its steps tell more than a timeout would.
				return route.Answer{}, errors.New("the lookup timed out")
			}
			return answer, err
		},
		Exists:         func(table string) bool { return i.tableExists(ctx, table) },
		ReadFile:       i.readFile,
		ReadRecipients: ReadRecipients,
	}
}

// Batch calls work, which traces messages with a Tracer of the instance, until all its lookups have had real answers.
//
// Each run of postmap(1) takes milliseconds, and a large alias needs thousands of keys. Within Batch, a table that has
// been asked often therefore pretends not to have a new key. Batch then looks up all such keys in one run, and calls work
// again. Only the results of the last call count.
func (i *Instance) Batch(ctx context.Context, work func()) {
	i.postmap.trim()
	i.postmap.batching = true
	defer func() { i.postmap.batching = false }()
	for {
		work()
		if !i.postmap.flush(ctx) {
			return
		}
	}
}

// lookup answers a query as the instance's daemons would see it. It has the error semantics of route.Tracer.Lookup.
func (i *Instance) lookup(ctx context.Context, query route.Query) (route.Answer, error) {
	if err := ctx.Err(); err != nil {
		return route.Answer{}, err
	}
	bare := dict.TrimProxy(query.Table)
	proxied := bare != query.Table
	switch {
	case query.Partial && patternTable.MatchString(bare):
		return route.Answer{Skipped: true}, nil
	case strings.HasPrefix(bare, "fail:"):
		return route.Answer{}, dict.ErrRetry
	case strings.Contains(bare, "randmap:"):
		return route.Answer{}, errors.New("the table returns random results")
	case strings.ContainsRune(query.Key, 0):
		return route.Answer{}, errors.New("the key contains a NUL byte")
	}

	if proxied && !query.Direct && i.hasFallback(bare) {
		return i.lookupOrFallBack(ctx, bare, query.Key, i.flagsOf(query))
	}
	answer, err := i.lookupInTime(ctx, query.Table, query.Key, i.flagsOf(query))
	if strings.HasPrefix(dict.TrimDebug(bare), "unix:") {
		// Only the name and home directory of an account matter for mail. The other fields are nobody's business.
		fields := strings.Split(answer.Value, ":")
		answer.Value = fields[0]
		if len(fields) > passwdHomeField {
			answer.Home = fields[passwdHomeField]
		}
	}
	return answer, err
}

// lookupOther looks up a key in a table that is not a raft table, by its name in main.cf. It prefers a private proxymap(8), which has
// Postfix's permissions, and falls back to postmap(1). No lookup may reach a process that also serves mail, because a failed one makes that
// process avoid the table's server.
func (i *Instance) lookupOther(ctx context.Context, name, key string, flags dict.Flags) (route.Answer, error) {
	table := dict.TrimProxy(name)
	proxied := table != name
	hasProxiedMember := dict.CompoundMembers(dict.TrimDebug(table)) != nil && proxiedMember.MatchString(table)
	if hasProxiedMember {
		table = proxiedMember.ReplaceAllString(table, "$1")
	}

	mayAskPrivately := proxied && !hasProxiedMember && i.private.Dial != nil
	var privateErr error
	if mayAskPrivately && !i.postmap.hasRead(table) {
		var answer route.Answer
		answer, privateErr = i.lookupPrivately(ctx, table, key, flags)
		if privateErr == nil || errors.Is(privateErr, dict.ErrRetry) {
			return answer, privateErr
		}
	}

	// Behind "proxy:", the name may still have the prefix "debug:", which would hide its file.
	table, path := i.locate(dict.TrimDebug(table))
	if !i.postmap.hasRead(table) && isUnreadable(path) {
		// That is usual for a file with an SQL password. postmap(1) would take a second to find it out.
		if errors.Is(privateErr, master.ErrGone) {
			return route.Answer{}, fmt.Errorf("the agent may not read %s, and Postfix has made no lookup since its last reload; "+
				`run "postmap -q test proxy:%s" as root, and try again`, path, table)
		}
		if privateErr != nil {
			return route.Answer{}, fmt.Errorf(`the agent may not read %s, and Postfix cannot read it for the agent (%v); `+
				`run "postfix reload" after an upgrade, or else "setfacl -m u:%d:r %[1]s" (package acl)`, path, privateErr, os.Getuid())
		}
		return route.Answer{}, fmt.Errorf(`the agent may not read %s; run "setfacl -m u:%d:r %[1]s" (package acl), or migrate the relay and prefix `+
			"the table with proxy:, so that Postfix reads it for the agent", path, os.Getuid())
	}
	value, found, err := i.postmap.lookup(ctx, table, key)
	if err != nil {
		err = redactQuotedLine(err)
		if !proxied {
			err = fmt.Errorf("%w; prefix its name with proxy: in main.cf, so that Postfix reads it for the agent", err)
		}
		return route.Answer{}, err
	}
	if found && flags == dict.NoRegSub && hasSubstitutingRules(table) {
		return route.Answer{}, errors.New("the table has rules with $number, which Postfix skips here and postmap does not")
	}
	return route.Answer{Found: found, Value: value}, nil
}

// lookupPrivately looks up a key in the private proxymap(8).
//
// A failure may be caused by its key, but the process would fail for all other keys too. So the next lookup gets a new process. After
// maxFailures in a row the server is at fault, and the process stays, which spares that server a login for each key.
func (i *Instance) lookupPrivately(ctx context.Context, table, key string, flags dict.Flags) (route.Answer, error) {
	value, found, err := i.private.Lookup(ctx, i.Version, table, key, flags)
	if err == nil {
		delete(i.privateFailures, table)
		return route.Answer{Found: found, Value: value}, nil
	}
	i.privateFailures[table]++
	if i.privateFailures[table] <= maxFailures {
		i.private.Close()
	}
	return route.Answer{}, err
}

// isUnreadable reports whether the agent lacks the permission to read a regular file.
func isUnreadable(path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.Open(path)
	if err != nil {
		return errors.Is(err, fs.ErrPermission)
	}
	file.Close()
	return false
}

// hasSubstitutingRules reports whether a table may have rules with $number in their result.
func hasSubstitutingRules(table string) bool {
	typ, name, _ := strings.Cut(table, ":")
	if typ != dict.TypeRegexp && typ != dict.TypePCRE {
		return false
	}
	// The name is either a path or, since Postfix 3.7, the rules themselves.
	rules, err := os.ReadFile(name)
	if err != nil {
		return substitutingRule.MatchString(name)
	}
	return substitutingRule.Match(rules)
}
