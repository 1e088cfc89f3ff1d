package monitor

import (
	"bytes"
	"context"
	_ "embed"
	"fmt"
	"net/http"
	"strings"
	"time"

	"postraft/cluster"
	"postraft/ops/api"
)

const (
	// maxHealthyLag is the number of committed entries that a healthy node may have left to apply.
	maxHealthyLag = 1000

	// membersTimeout limits how long the status page waits for the other nodes.
	membersTimeout = time.Second

	// startingMessage is the reply while there is no agent yet.
	startingMessage = "the agent is starting: loading tables from disk"
)

//go:embed page.html
var pageTemplate string

// unhealthyReasons returns why a node is not healthy, or nil if it is.
func unhealthyReasons(status api.Status) []string {
	var reasons []string
	if !status.Ready {
		reasons = append(reasons, "lookups are deferred: "+status.NotReady)
	}
	if status.Leader == "" {
		reasons = append(reasons, fmt.Sprintf("no leader for %v: lookups continue, writes fail", status.Staleness.Round(time.Second)))
	}
	if status.Behind > maxHealthyLag {
		reasons = append(reasons, fmt.Sprintf("behind by %d entries", status.Behind))
	}
	if status.Disk != nil {
		reasons = append(reasons, "disk failure: this node cannot write")
	}
	return reasons
}

// serveReadiness answers /readyz. Warnings are listed, but do not affect the status code.
func (s *Server) serveReadiness(w http.ResponseWriter) {
	agent := s.currentAgent()
	if agent == nil {
		writeText(w, http.StatusServiceUnavailable, startingMessage)
		return
	}

	status := agent.Status()
	code := http.StatusServiceUnavailable
	lines := unhealthyReasons(status)
	if len(lines) == 0 {
		code = http.StatusOK
		lines = []string{"ready"}
	}
	for _, warning := range status.Warnings {
		lines = append(lines, "warning: "+warning)
	}
	writeText(w, code, strings.Join(lines, "\n"))
}

type pageData struct {
	Version string
	Now     time.Time

	// Refreshes makes the page reload itself. That needs a request, because it makes a screen reader start over.
	Refreshes bool

	// Why says why there is no agent to show. If it is set, the remaining fields are not.
	Why string

	Status     api.Status
	Reasons    []string      // why the node is not healthy
	Heard      time.Duration // since the last contact with the leader
	Members    []cluster.Member
	MembersErr error // why Members is empty
}

func (s *Server) servePage(w http.ResponseWriter, r *http.Request) {
	data := s.collectPageData(r.Context())
	data.Refreshes = r.URL.Query().Has("refresh")

	// The page is buffered so that a failing template does not produce half a page.
	var body bytes.Buffer
	if err := s.page.Execute(&body, data); err != nil {
		s.config.Logger.Error("cannot render the status page", "err", err)
		writeText(w, http.StatusInternalServerError, "the page cannot be rendered; the agent's log says why")
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	body.WriteTo(w) // fails only if the client has disconnected
}

func (s *Server) collectPageData(ctx context.Context) pageData {
	data := pageData{
		Version: s.config.Version,
		Now:     time.Now().UTC().Truncate(time.Second),
	}
	agent := s.currentAgent()
	if agent == nil {
		data.Why = startingMessage
		return data
	}

	data.Status = agent.Status()
	data.Reasons = unhealthyReasons(data.Status)
	data.Heard = data.Status.Staleness.Truncate(time.Millisecond)

	ctx, cancel := context.WithTimeout(ctx, membersTimeout)
	defer cancel()
	data.Members, data.MembersErr = agent.Members(ctx)
	return data
}
