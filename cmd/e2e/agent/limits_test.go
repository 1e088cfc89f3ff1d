package agent

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/proxy"
)

// The tests in this file drive the limits in the manual to ten times their values. The agent must refuse, stay within its memory,
// and answer Postfix all the time.

const (
	budgetIsFull = "the memory budget is full"
	largeAlias   = 200_000 // bytes
)

// memoryCap returns the memory of the agent under attack.
func memoryCap() int64 {
	return testkit.Size[int64](64, 1024) * megabyte
}

// aliasLine returns a line of source text. Long lines reach a limit with less work.
func aliasLine(number int) string {
	recipients := testkit.Size(300, 1)
	return fmt.Sprintf("user%09d@example.com %s\n", number, strings.Repeat("someone.else@mail.example.org,", recipients))
}

// TestLimits_Requests ensures that no request of a token takes the agent down.
func TestLimits_Requests(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	a := startCappedAgent(t, memoryCap())
	a.importText("virtual", "all@example.com "+strings.Repeat("x", largeAlias)+"\n")
	writer := a.newToken("writer", "--write")

	a.whileLookingUp("sizes of one request", func() { a.exceedRequestSizes(writer) })
	a.whileLookingUp("request of Postfix", a.exceedProxymapRequest)
	a.whileLookingUp("replies", func() { a.exceedReplies(writer) })
	a.whileLookingUp("uploads", func() { a.exceedUploads(writer) })
	a.whileLookingUp("rules", func() { a.exceedRules(writer) })
	a.whileLookingUp("streams", func() { a.exceedStreams(writer, a.newToken("reader")) })

	// A warning ends five minutes after the refusal, and the next step can take that long.
	clitest.Has(t, a.OK("status"), "API requests have been refused", "token reader")

	// TestAgent_TableLimit is the quick form of this step.
	if testkit.Size(false, true) {
		a.whileLookingUp("tables and slow readers", func() { a.exceedTables(writer) })
	}

	clitest.Has(t, a.OK("status"), "refused for lack of memory")
	a.wants(http.StatusOK, "", apiRequest{token: writer, line: "DELETE /v1/tables/virtual/entries/all@example.com"})
	a.Fails(cli.ExitData, []string{"too long"}, "get", "t", strings.Repeat("a.", 5*dict.MaxKeyLen))
}

// exceedRequestSizes sends ten times the limits for a name, a key, a value, a line, a row, a body, a batch, a form and the headers.
func (a *cappedAgent) exceedRequestSizes(token string) {
	send := func(status int, text, line, body string) {
		a.wants(status, text, apiRequest{token: token, line: line, body: strings.NewReader(body)})
	}
	const entry = "PUT /v1/tables/t/entries/"
	send(422, "table name", "PUT /v1/tables/"+strings.Repeat("n", 10*128), "k v\n")
	send(422, "", "PUT /v1/tables/t?format=csv", "k,"+strings.Repeat("v", 10*4*megabyte))
	send(422, "the key has", "PUT /v1/tables/t", strings.Repeat("k", 10*dict.MaxKeyLen)+" v\n")
	send(422, "longer than", "PUT /v1/tables/t", "k "+strings.Repeat("v", 10*dict.MaxLineLen))
	send(400, "too large", entry+"k", `{"value":"`+strings.Repeat("v", 10*dict.MaxValueLen)+`"}`)
	send(431, "", entry+strings.Repeat("k", 10*api.MaxHeaderBytes), "{}")

	// A batch is refused for its length, or before that for the memory that decoding it would take.
	batch := `{"changes":[{}` + strings.Repeat(",{}", 10*api.MaxBatchSize) + "]}"
	send(testkit.Size(507, 400), testkit.Size(budgetIsFull, "want 1 to"), "POST /v1/batch", batch)

	form := generate(160*megabyte, func(int) string { return strings.Repeat("x", 4096) })
	a.wants(testkit.Size(507, 400), testkit.Size("too large for the memory", "the limit is 16 MB"), apiRequest{
		token:     token,
		line:      "POST /tables/t/import",
		mediaType: "multipart/form-data; boundary=b",
		body:      io.MultiReader(strings.NewReader("--b\r\nContent-Disposition: form-data; name=text\r\n\r\n"), form),
	})
}

// exceedProxymapRequest sends a lookup of ten times the limit on Postfix's socket.
func (a *cappedAgent) exceedProxymapRequest() {
	conn, err := net.Dial("unix", a.proxymap)
	if err != nil {
		a.t.Error(err)
		return
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(testkit.Patience))
	fmt.Fprintf(conn, "request\x00lookup\x00table\x00raft:t\x00flags\x0016448\x00key\x00%s\x00\x00", strings.Repeat("k", 10*proxy.MaxList))
	conn.(*net.UnixConn).CloseWrite()
	if reply, err := io.ReadAll(conn); !strings.Contains(string(reply), "status\x002\x00") {
		a.t.Errorf("got %q, %v; want RETRY", reply, err)
	}
}

// exceedTables fills the tables to their limit. It then asks for all of that many times, and reads none of the replies.
func (a *cappedAgent) exceedTables(token string) {
	const parts = 8
	limit := a.memory / 4
	refusedAt := 0
	for part := 1; part <= 10*parts && refusedAt == 0; part++ {
		line := func(number int) string {
			return fmt.Sprintf("user%d.%06d@example.com %s\n", part, number, strings.Repeat("v", largeAlias))
		}
		reply := a.open(apiRequest{token: token, line: "PUT /v1/tables/virtual?merge&force", body: generate(limit/parts, line)})
		reply.Close()
		if reply.status == http.StatusInsufficientStorage {
			refusedAt = part
		}
	}
	if refusedAt < parts/2 || refusedAt > parts {
		a.t.Errorf("part %d of a table was refused, and %d fill the limit", refusedAt, parts)
	}

	tenant := a.newToken("tenant", "--domain", "example.com")
	for _, path := range []string{"/v1/tables/virtual/entries?limit=10000", "/v1/find?text=user&limit=10000", "/tables/virtual",
		"/v1/tables/virtual?format=text", "/v1/tables/virtual/steps", "/v1/history"} {
		var held []apiReply
		for range 40 {
			reply := a.open(apiRequest{token: tenant, line: "GET " + path})
			if reply.status != http.StatusOK && reply.status != http.StatusInsufficientStorage {
				a.t.Errorf("%s: %d %.300s", path, reply.status, reply.text)
				return
			}
			held = append(held, reply)
		}
		for _, reply := range held {
			reply.Close()
		}
	}
}

// exceedReplies asks for replies of ten times the memory with small requests.
func (a *cappedAgent) exceedReplies(token string) {
	key := `"` + base64.StdEncoding.EncodeToString([]byte("all@example.com")) + `"`
	keys := "[" + key + strings.Repeat(","+key, int(10*a.memory/largeAlias)) + "]"
	var requests sync.WaitGroup
	for range 10 {
		requests.Go(func() {
			a.wants(507, budgetIsFull, apiRequest{token: token, line: "POST /v1/tables/virtual/entries", body: strings.NewReader(keys)})
		})
	}
	requests.Wait()
}

// exceedUploads sends tables of ten times the limit in each format, all at once.
func (a *cappedAgent) exceedUploads(token string) {
	size := 10 * a.memory / 4
	value := strings.Repeat("v", 10_000)
	streamEntry := func(number int) string {
		entry := fmt.Appendf([]byte{10}, "%09d\x00", number)
		return string(binary.AppendUvarint(entry, uint64(len(value)+1))) + value
	}
	csvLine := func(number int) string { return fmt.Sprintf("user%09d@example.com,%s\n", number, value) }
	uploads := []apiRequest{
		{line: "PUT /v1/tables/text", body: generate(size, aliasLine)},
		{line: "PUT /v1/tables/csv", mediaType: api.CSVMediaType, body: generate(size, csvLine)},
		{line: "PUT /v1/tables/stream", mediaType: api.EntriesMediaType, body: generate(size, streamEntry)},
		{line: "POST /v1/tables/t/diff", mediaType: "text/plain", body: generate(size, aliasLine)},
	}

	var requests sync.WaitGroup
	for _, upload := range uploads {
		upload.token = token
		requests.Go(func() {
			// With enough memory, the last upload reaches the limit for one request body first.
			reply := a.open(upload)
			if reply.status != 507 && !strings.Contains(reply.text, "request body too large") {
				a.t.Errorf("%s: got %d %.300q", upload.line, reply.status, reply.text)
			}
		})
	}
	requests.Wait()
}

// exceedRules sends rules whose text fits into the limit for all tables, while the compiled rules take a multiple of it.
func (a *cappedAgent) exceedRules(token string) {
	limit := a.memory / 4
	network := func(number int) string {
		return fmt.Sprintf("%d.%d.%d.0/24 OK\n", 1+number>>16, number>>8&255, number&255)
	}
	a.wants(507, budgetIsFull, apiRequest{token: token, line: "PUT /v1/tables/nets?type=cidr", body: generate(limit*3/4, network)})

	// Each of these tables is tiny, and takes 2 MB once it is compiled.
	repeats := strings.Repeat("/(abcdefgh){200}x/ OK\n", 100)
	for i := range 10 * limit / (2 * megabyte) {
		reply := a.open(apiRequest{token: token, line: fmt.Sprintf("PUT /v1/tables/r%d?type=pcre", i), body: strings.NewReader(repeats)})
		reply.Close()
		if reply.status != http.StatusOK {
			if i == 0 || reply.status != 507 {
				a.t.Errorf("table %d of repeats: %d %s", i, reply.status, reply.text)
			}
			return
		}
		a.OK("get", fmt.Sprint("r", i), strings.Repeat("abcdefgh", 200)+"x")
	}
	a.t.Error("compiled rules of ten times the limit were accepted")
}

// exceedStreams opens more watches than one token may have, and ensures that another token is still served.
func (a *cappedAgent) exceedStreams(other, token string) {
	const limit = 128
	statuses := map[int]int{}
	attempts := testkit.Size(limit+10, 10*limit)
	for range attempts {
		reply := a.open(apiRequest{token: token, line: "GET /v1/tables/t/watch"})
		defer reply.Close()
		statuses[reply.status]++
	}
	if statuses[http.StatusOK] != limit || statuses[http.StatusTooManyRequests] != attempts-limit {
		a.t.Errorf("the statuses of %d watches are %v", attempts, statuses)
	}
	a.wants(http.StatusOK, "", apiRequest{token: other, line: "GET /v1/tables/t/watch"})

	// The connections of finished requests must not keep others out either.
	for range testkit.Size(1, 5120) {
		if reply := a.open(apiRequest{token: token, line: "GET /v1/tables/t/entries/probe"}); reply.status != http.StatusOK {
			a.t.Errorf("beside idle connections: %d %s", reply.status, reply.text)
			return
		}
	}
}

// TestLimits_Sources ensures that a command without end and a watched file of ten times the limit leave their tables as they are.
func TestLimits_Sources(t *testing.T) {
	testkit.Long(t)
	testkit.Slow(t)
	t.Parallel()
	dir := kit.ShortDir(t)
	script, flood, watched := filepath.Join(dir, "dump"), filepath.Join(dir, "flood"), filepath.Join(dir, "watched")
	text := fmt.Sprintf("#!/bin/sh\necho 'good entry'\nif rm %s; then yes '%s' | cat; fi\n", flood, strings.TrimSpace(aliasLine(0)))
	if err := os.WriteFile(script, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, watched, []byte("good entry\n"))
	a := startCappedAgent(t, memoryCap(), "--source", "dump=command:"+script, "--source-interval", "1h", "--watch-file", "file="+watched)
	a.Finds("dump", "good", "entry")
	a.Finds("file", "good", "entry")

	a.whileLookingUp("source", func() {
		clitest.WriteFile(t, flood, nil)
		a.Fails(cli.ExitTempFail, []string{budgetIsFull, "max_table_bytes"}, "source", "sync", "dump")
	})
	a.whileLookingUp("watched file", func() {
		longLine := func(number int) string { return fmt.Sprintf("key%09d %s\n", number, strings.Repeat("v", 10_000)) }

		// The file ends with a hole, which makes it large without taking the space.
		file, err := os.Create(watched + ".new")
		if err != nil {
			t.Error(err)
			return
		}
		io.Copy(file, generate(a.memory*3/5, longLine))
		file.Truncate(10 * a.memory / 4)
		file.Close()
		os.Rename(file.Name(), watched)
		a.WarnsOfFile(budgetIsFull)
	})
	a.Finds("dump", "good", "entry")
	a.Finds("file", "good", "entry")
}
