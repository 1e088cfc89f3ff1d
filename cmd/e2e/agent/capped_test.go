package agent

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/client"
)

const (
	megabyte         = 1 << 20
	garbageAllowance = 16 * megabyte
)

// A cappedAgent is an agent with a memory cap, and the means to send it more than it can take.
type cappedAgent struct {
	*clitest.Node
	t        *testing.T
	memory   int64 // the cap, in bytes
	proxymap string
	api      string
	tls      *tls.Config
}

// startCappedAgent starts an agent whose table "t" has the entry "probe". The test fails if the agent ever exceeds its memory.
func startCappedAgent(t *testing.T, memory int64, args ...string) *cappedAgent {
	t.Helper()
	a := &cappedAgent{
		t:        t,
		memory:   memory,
		proxymap: filepath.Join(kit.ShortDir(t), "proxymap"),
		api:      testkit.FreePort(t),
	}
	a.Node = clitest.StartAgentWithEnv(t, []string{"GODEBUG=gctrace=1"}, append(args, "--max-memory", fmt.Sprint(memory/megabyte, "M"),
		"--api", a.api, "--proxymap-socket", a.proxymap, "--approve-all-raft", "--mail-version", "3.7")...)
	awaitStart(t, a.Child)
	a.WaitFor("the API has a certificate", func(status map[string]any) bool { return status["api_fingerprint"] != nil })
	a.tls = client.TLSConfig(a.Object("status")["api_fingerprint"].(string))
	a.importText("t", "probe answered\n")
	t.Cleanup(a.checkPeakMemory)
	return a
}

func (a *cappedAgent) importText(table, text string, args ...string) {
	a.t.Helper()
	if r := a.RunIn(text, append([]string{"table", "import", table, "-"}, args...)...); r.Code != 0 {
		a.t.Fatal(r.Err)
	}
}

func (a *cappedAgent) newToken(name string, args ...string) string {
	a.t.Helper()
	return strings.TrimSpace(a.OK(append([]string{"token", "create", name}, args...)...))
}

var (
	// heapAtCollection matches the size of the heap, in MB, at the end of a collection in the output of gctrace.
	heapAtCollection = regexp.MustCompile(`\d+->(\d+)->\d+ MB`)

	// peakResidentSet matches the peak of the resident set, in kB, in /proc/PID/status.
	peakResidentSet = regexp.MustCompile(`VmHWM:\s*(\d+)`)
)

// checkPeakMemory compares the largest heap with the cap. The long test runs without the race detector, which multiplies the
// resident memory, so it checks that too.
func (a *cappedAgent) checkPeakMemory() {
	var heap int64
	for _, match := range heapAtCollection.FindAllStringSubmatch(a.Child.Out.String(), -1) {
		size, _ := strconv.ParseInt(match[1], 10, 64)
		heap = max(heap, size*megabyte)
	}
	a.t.Logf("the largest heap was %d of %d MB", heap/megabyte, a.memory/megabyte)
	// The limit of Go's collector is soft, so on a busy host the garbage of a small heap can briefly exceed it.
	if heap == 0 || heap > a.memory+garbageAllowance {
		a.t.Errorf("the largest heap was %d MB, with a cap of %d MB", heap/megabyte, a.memory/megabyte)
	}
	if testkit.Size(true, false) {
		return
	}

	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.Cmd.Process.Pid))
	match := peakResidentSet.FindSubmatch(status)
	if match == nil {
		a.t.Fatalf("the agent has no peak memory: %v", err)
	}
	kilobytes, _ := strconv.ParseInt(string(match[1]), 10, 64)
	a.t.Logf("the peak of the resident memory was %d MB", kilobytes>>10)
	if kilobytes<<10 > a.memory {
		a.t.Errorf("the resident memory reached %d MB, with a cap of %d MB", kilobytes>>10, a.memory/megabyte)
	}
}

// whileLookingUp runs an attack in another goroutine. Until that returns, Postfix's lookups must be answered.
func (a *cappedAgent) whileLookingUp(name string, attack func()) {
	a.t.Helper()
	postfix := clitest.DialProxymap(a.t, a.proxymap)
	doneCh := make(chan struct{})
	defer func() { <-doneCh }()
	start := time.Now()
	go func() {
		defer close(doneCh)
		attack()
	}()

	ticker := time.NewTicker(5 * time.Millisecond)
	defer ticker.Stop()
	var slowest time.Duration
	for isDone := false; !isDone; {
		select {
		case <-doneCh:
			isDone = true
		case <-ticker.C:
		}
		asked := time.Now()
		if got := postfix.Lookup("raft:t", "probe"); got != "status=0 value=answered" {
			a.t.Errorf("%s: a lookup got %q", name, got)
			return
		}
		slowest = max(slowest, time.Since(asked))
	}
	a.t.Logf("%s: %v, slowest lookup %v", name, time.Since(start).Round(time.Millisecond), slowest.Round(time.Millisecond))
}

// An apiRequest is a request to the HTTPS API.
type apiRequest struct {
	token     string
	line      string // the method and the path
	mediaType string
	body      io.Reader // may be nil
}

// An apiReply is the start of a reply. Its connection stays open until it is closed.
type apiReply struct {
	conn   net.Conn // nil if there is none
	status int      // 0 if there was no reply
	text   string   // the body of an error, or why there was no reply
}

func (r apiReply) Close() {
	if r.conn != nil {
		r.conn.Close()
	}
}

// open sends a request on a new connection. It reads the reply while it is still sending, and does not read the body of a success.
func (a *cappedAgent) open(req apiRequest) apiReply {
	conn, err := tls.Dial("tcp", a.api, a.tls)
	if err != nil {
		return apiReply{text: err.Error()}
	}
	conn.SetDeadline(time.Now().Add(testkit.Size(testkit.LongPatience, time.Hour)))
	method, path, _ := strings.Cut(req.line, " ")
	httpReq, err := http.NewRequest(method, "https://"+a.api+path, req.body)
	if err != nil {
		return apiReply{conn: conn.NetConn(), text: err.Error()}
	}
	httpReq.Header.Set("Authorization", "Bearer "+req.token)
	httpReq.Header.Set("Content-Type", req.mediaType)
	if req.body != nil {
		httpReq.Header.Set("Expect", "100-continue")
	}

	var sender sync.WaitGroup
	sender.Go(func() { httpReq.Write(conn) })
	a.t.Cleanup(func() {
		conn.NetConn().Close()
		sender.Wait()
	})
	in := bufio.NewReader(conn)
	resp, err := http.ReadResponse(in, httpReq)
	if err == nil && resp.StatusCode == http.StatusContinue {
		resp, err = http.ReadResponse(in, httpReq)
	}
	if err != nil {
		return apiReply{conn: conn.NetConn(), text: err.Error()}
	}
	reply := apiReply{conn: conn.NetConn(), status: resp.StatusCode}
	if resp.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(resp.Body)
		reply.text = string(text)
	}
	return reply
}

// wants sends a request, and ensures that the reply has a status and, for an error, a text.
func (a *cappedAgent) wants(status int, text string, req apiRequest) {
	reply := a.open(req)
	reply.Close()
	if reply.status != status || !strings.Contains(reply.text, text) {
		a.t.Errorf("%.60s: got %d %.300q, want %d %q", req.line, reply.status, reply.text, status, text)
	}
}

// A generatedText is a reader of numbered lines, which need not fit into memory.
type generatedText struct {
	line    func(number int) string
	number  int
	pending strings.Reader
}

// generate returns about size bytes of lines.
func generate(size int64, line func(number int) string) io.Reader {
	return io.LimitReader(&generatedText{line: line}, size)
}

func (g *generatedText) Read(p []byte) (int, error) {
	filled := 0
	for filled < len(p) {
		if g.pending.Len() == 0 {
			g.pending.Reset(g.line(g.number))
			g.number++
		}
		n, _ := g.pending.Read(p[filled:])
		filled += n
	}
	return filled, nil
}
