package sources

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// repetitions is how often countQueries repeats a lookup.
const repetitions = 20

// startLoggingRelay starts and migrates a relay that has a further table for each query, by the name of its file. Its server logs
// all statements.
func startLoggingRelay(t *testing.T, queries map[string]string, agentArgs ...string) *mailRelay {
	r := startSQLRelay(t, append(agentArgs, "--source-interval", "1h")...)
	r.server.Kill()
	r.server.Args = append(r.server.Args, "--general-log", "--general-log-file=queries.log")
	r.server.Start()
	r.sql.Exec("CREATE SEQUENCE turns",
		"CREATE FUNCTION echo(k TEXT) RETURNS TEXT RETURN k",
		"CREATE PROCEDURE find(k TEXT) SELECT address FROM box WHERE address = k LIMIT 1")
	setting := "recipient_bcc_maps ="
	for name, query := range queries {
		kit.WriteSettled(t, r.File(name), loginOf(r.sql, "mail")+"query = "+query+"\n")
		setting += " proxy:mysql:" + r.File(name)
	}
	r.addSettings(setting + "\nproxy_read_maps = $relay_recipient_maps $recipient_bcc_maps\n")
	r.Adopt()
	return r
}

// find returns the value of a key that a table has.
func (r *mailRelay) find(client *kit.Proxymap, file, key string) string {
	r.t.Helper()
	status, value, err := client.Lookup("mysql:"+r.File(file), key)
	if err != nil || value == "" {
		r.t.Fatalf("%s in %s: status %s, error %v", key, file, status, err)
	}
	return value
}

// countQueries repeats a lookup, and returns how many statements with its key the server has received meanwhile.
func (r *mailRelay) countQueries(client *kit.Proxymap, file string) int {
	r.t.Helper()
	const key = "bob@example.org"
	logged := func() int {
		log, err := os.ReadFile(filepath.Join(r.server.Dir, "queries.log"))
		kit.Must(r.t, err)
		return strings.Count(string(log), "'"+key+"'")
	}
	before := logged()
	for range repetitions {
		r.find(client, file, key)
	}
	return logged() - before
}

// TestSharing_Site ensures that only plain queries share answers, for no longer than promised, and never to the harm of a new address.
func TestSharing_Site(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const rows = " FROM box WHERE address = '%s' LIMIT 1"
	queries := map[string]string{
		"plain":     "SELECT target" + rows,
		"procedure": "CALL find('%s')",
		"function":  "SELECT echo(target)" + rows,
		"chance":    "SELECT CONCAT(target, FLOOR(RAND()))" + rows,
		"variable":  "SELECT @last := target" + rows,
		"sequence":  "SELECT NEXT VALUE FOR turns" + rows,
		"lock":      "SELECT target" + rows + " LOCK IN SHARE MODE",
		"secret":    "SELECT relay_pass FROM zone, box WHERE id = 1 AND address = '%s' LIMIT 1",
	}
	r := startLoggingRelay(t, queries)
	client := r.Proxymap("proxymap")
	r.Agent.AwaitStatus("the agent knows all queries", func(status api.Status) error {
		for name := range queries {
			hasCopy := slices.ContainsFunc(status.Fallbacks, func(s api.FallbackState) bool { return s.Table == "mysql:"+r.File(name) })
			if !hasCopy && name != "sequence" { // The reader may not advance a sequence, so adopt cannot fill that copy.
				return fmt.Errorf("the table %s has no copy", name)
			}
		}
		return nil
	})

	testkit.Eventually(t, "a plain query is shared", func() error {
		if count := r.countQueries(client, "plain"); count > repetitions/2 {
			return fmt.Errorf("%d queries", count)
		}
		return nil
	})
	for name := range queries {
		if count := r.countQueries(client, name); name != "plain" && count < repetitions {
			t.Errorf("%s: only %d of %d lookups have reached the server", name, count, repetitions)
		}
	}

	for round := range 5 {
		r.find(client, "plain", "bob@example.org")
		target := fmt.Sprintf("bob%d@store.test", round)
		r.sql.Exec("UPDATE box SET target = '" + target + "' WHERE address = 'bob@example.org'")
		for changed := time.Now(); ; {
			age := time.Since(changed)
			if r.find(client, "plain", "bob@example.org") == target {
				break
			}
			if age > 250*time.Millisecond {
				t.Fatalf("the previous answer is still given %v after the change", age)
			}
		}
	}

	for round := range 10 {
		user := fmt.Sprint("new", round)
		kit.Must(t, errors.Join(r.send(user+"@example.com", "550"), r.send(user+"@twin.example", "550")))
		r.sql.Exec("INSERT INTO box VALUES ('" + user + "@example.com', 'x@store.test', 1)")
		kit.Must(t, errors.Join(r.send(user+"@example.com", "250"), r.send(user+"@twin.example", "250")))

		domain := user + ".example"
		kit.Must(t, r.send("first@"+domain, "554"))
		r.sql.Exec("INSERT INTO zone (name, is_on) VALUES ('"+domain+"', 1)", "INSERT INTO box VALUES ('ann@"+domain+"', 'x@store.test', 1)")
		kit.Must(t, r.send("ann@"+domain, "250"))
	}
}

// TestSharing_TurnedOff ensures that the setting sends every lookup to the server.
func TestSharing_TurnedOff(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startLoggingRelay(t, nil, "--no-shared-answers")
	if count := r.countQueries(r.Proxymap("proxymap"), "boxes.cf"); count < repetitions {
		t.Errorf("only %d of %d lookups have reached the server", count, repetitions)
	}
}
