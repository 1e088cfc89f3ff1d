package sources

// These cases of advice_linux_test.go are about the settings, the limits and the background tasks of an agent.

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/client"
)

func agentAdviceCases() map[string]adviceCase {
	return map[string]adviceCase{
		"settings":          {run: adviseOnSettings, kinds: map[string]string{"WarnSettings": "overrides line 1"}},
		"full tables":       {run: adviseOnFullTables, kinds: map[string]string{"WarnTables": "nearly full"}},
		"lack of memory":    {run: adviseOnMemory, kinds: map[string]string{"WarnMemory": "for lack of memory"}},
		"too many requests": {run: adviseOnRequests, kinds: map[string]string{"WarnTooManyRequests": "API requests have been refused"}},
		"busy port":         {run: adviseOnBusyPort, kinds: map[string]string{"WarnTask": "http: "}},
		"missing directory": {run: adviseOnSnapshotDir, kinds: map[string]string{"WarnTask": "snapshot_dir: "}},
		"watched file":      {run: adviseOnWatchedFile, kinds: map[string]string{"WarnTask": "watch_file: "}},
		"source":            {run: adviseOnSource, kinds: map[string]string{"WarnTask": "source: "}},
		"unfinished edit":   {run: adviseOnUnfinishedEdit, kinds: map[string]string{"WarnTask": "source: "}},
	}
}

func adviseOnSettings(s *adviceSite) {
	n := s.startNode()
	for _, mistake := range []struct{ text, problem string }{
		{text: "log_level = warn\nlog_level = info", problem: "overrides line 1"},
		{text: "log_levle = info", problem: "the last reload failed"},
	} {
		n.reconfigure(mistake.text)
		problem := n.wantProblem(mistake.problem)
		problem.says("correct")
		n.configure("log_level = info")
		problem.runOn(n)
		s.wantOK()
	}
}

func adviseOnFullTables(s *adviceSite) {
	n := s.newNodes(1)[0]
	n.configure("max_table_bytes = 1M")
	s.start()
	for i := range 9 {
		n.Must("", "put", "kept", fmt.Sprint("large", i), strings.Repeat("x", 100_000))
	}
	problem := n.wantProblem("nearly full", "not affected")
	problem.says("raise max_table_bytes")
	n.configure("max_table_bytes = 10M")
	problem.runOn(n)
}

func adviseOnMemory(s *adviceSite) {
	n := s.newNodes(1)[0]
	n.configure("max_memory = 64M\nmax_table_bytes = 1G")
	s.start()
	var text strings.Builder
	for i := range 600 {
		fmt.Fprintf(&text, "key%03d %s\n", i, strings.Repeat("x", 100_000))
	}
	n.Command(text.String(), "table", "import", "large", "-")

	problem := n.wantProblem("for lack of memory")
	problem.says("raise max_memory")
	n.configure("max_memory = 1G")
	problem.runOn(n)
}

func adviseOnRequests(s *adviceSite) {
	address := testkit.FreePort(s.t)
	n := s.newNodes(1)[0]
	n.configure("api = " + address)
	s.start()
	secret := strings.TrimSpace(n.Must("", "token", "create", "reader"))
	status, err := n.Status()
	kit.Must(s.t, err)

	const streamsPerToken = 128
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: client.TLSConfig(status.APIFingerprint)}}
	var streams []*http.Response
	for range streamsPerToken + 1 {
		request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "https://"+address+"/v1/tables/kept/watch", nil)
		kit.Must(s.t, err)
		request.Header.Set("Authorization", "Bearer "+secret)
		stream, err := web.Do(request)
		kit.Must(s.t, err)
		streams = append(streams, stream)
	}

	problem := n.wantProblem("token reader")
	problem.says("find the client")
	for _, stream := range streams {
		stream.Body.Close()
	}
	problem.runOn(n)
}

func adviseOnBusyPort(s *adviceSite) {
	n := s.startNode()
	other, err := net.Listen("tcp", testkit.FreePort(s.t))
	kit.Must(s.t, err)
	defer other.Close()
	n.Args = append(n.Args, "--http", other.Addr().String())
	n.systemctl("restart")
	n.wantProblem("metrics").says("free the port")
}

func adviseOnSnapshotDir(s *adviceSite) {
	n := s.startNode()
	n.configure("snapshot_every = 1s\nsnapshot_dir = " + n.Path("backups"))
	n.systemctl("restart")
	n.wantProblem("cannot save snapshots").says("create")
	kit.Must(s.t, os.Mkdir(n.Path("backups"), 0o700))
}

// manyEntries is the text of a table that the removal limit protects.
func manyEntries() string {
	var text strings.Builder
	for i := range 50 {
		fmt.Fprintf(&text, "key%d value\n", i)
	}
	return text.String()
}

// adviseOnWatchedFile replaces a file by its one new line. The first step must not delete the others.
func adviseOnWatchedFile(s *adviceSite) {
	n := s.newNodes(1)[0]
	file := n.Path("watched")
	kit.WriteSettled(s.t, file, manyEntries())
	n.configure("watch_file = watched=" + file)
	s.start()
	n.awaitStatus("watched")
	s.settle()

	kit.WriteSettled(s.t, file, "new value\n")
	problem := n.wantProblem("would delete 50 of 50")
	clitest.Has(s.t, problem.lookOn(n), "key49")
	problem.says("put that back into the file")
	kit.WriteSettled(s.t, file, manyEntries()+"new value\n")
}

func adviseOnSource(s *adviceSite) {
	n := s.newNodes(1)[0]
	file := n.Path("entries")
	kit.WriteSettled(s.t, file, manyEntries())
	setting := "source_interval = 1s\nsource = synced={command:/bin/cat " + file + "}"
	n.configure(setting)
	s.start()
	n.Must("", "source", "sync", "synced")
	s.settle()

	kit.Must(s.t, os.Remove(file))
	problem := n.wantProblem("is not synchronized")
	problem.says("repair the source")
	kit.WriteSettled(s.t, file, manyEntries())
	problem.runOn(n)
	s.wantOK()

	kit.WriteSettled(s.t, file, "new value\n")
	problem = n.wantProblem("would delete 50 of 50")
	problem.says("restore the entries in the source")
	kit.WriteSettled(s.t, file, manyEntries())
	problem.runOn(n)
	s.wantOK()

	n.reconfigure("")
	n.wantProblem("no node defines").says("restore the setting in postraft.cf and reload")
	n.reconfigure(setting)
}

// adviseOnUnfinishedEdit changes the sources of three tables on one node after the other. One of those is the reader.
func adviseOnUnfinishedEdit(s *adviceSite) {
	sources := func(entry string) string {
		return strings.ReplaceAll("source = a=COMMAND, b=COMMAND, c=COMMAND", "COMMAND", "{command:/bin/echo "+entry+"}")
	}
	nodes := s.newNodes(3)
	for _, n := range nodes {
		n.configure(sources("key value"))
	}
	s.start()
	for _, table := range []string{"a", "b", "c"} {
		testkit.Eventually(s.t, "the first sync", func() error {
			if out, code := nodes[0].Command("", "source", "sync", table); code != 0 {
				return fmt.Errorf("exit code %d: %s", code, out)
			}
			return nil
		})
	}
	s.settle()

	for i, summary := range []string{"n2 and n3 still have the previous source", "n3 still has the previous source"} {
		nodes[i].reconfigure(sources("-e key value"))
		for _, n := range nodes {
			n.wantProblem(summary, "not affected").says("make the same change on")
		}
	}
	nodes[2].reconfigure(sources("-e key value"))
}
