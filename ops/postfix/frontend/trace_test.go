package frontend_test

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"postraft/dict/maincf"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/postfix/frontend"
)

// In these texts, DIR stands for the directory of a host.
const (
	baseMainCF = `config_directory = /etc/postfix
queue_directory = DIR/queue
daemon_directory = DIR/sbin
proxymap_service_name = proxymap
proxywrite_service_name = proxywrite
`
	stockEntry = "proxymap-local unix - - n - - proxymap -n proxymap\n"
	entryStart = "proxymap unix - - n - 1 postraft_proxymap --passthrough proxymap-local "
	goodEntry  = entryStart + "--run-dir DIR/run"

	splitStockEntry = "proxymap-local unix - - n - - proxymap -n -o syslog_name=x proxymap"
)

// A host has Postfix's programs, this agent in DIR/run, and another one in DIR/other.
type host struct {
	dir   string
	agent frontend.Agent
}

func newHost(t *testing.T) host {
	dir := hosttest.ShortDir(t)
	var errs []error
	for _, name := range []string{"sbin", "run", "other", "empty", "queue/private"} {
		errs = append(errs, os.MkdirAll(filepath.Join(dir, name), 0o755))
	}
	for name, mode := range map[string]os.FileMode{"postraft_proxymap": 0o755, "proxymap": 0o755, "wrapper": 0o755, "postraft-proxymap": 0o644} {
		errs = append(errs, os.WriteFile(filepath.Join(dir, "sbin", name), []byte("#!/bin/sh\n"), mode))
	}
	errs = append(errs, os.Symlink("run", dir+"/link"))
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	for _, socket := range []string{"other/" + frontend.HandoffSocket, "queue/own", "queue/foreign"} {
		listener, err := net.Listen("unix", filepath.Join(dir, socket))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { listener.Close() })
	}
	return host{dir: dir, agent: frontend.Agent{RunDir: dir + "/run", DataDir: dir + "/data"}}
}

func (h host) instance(mainCF, masterCF string) frontend.Instance {
	withDir := strings.NewReplacer("DIR/", h.dir+"/")
	main := maincf.ParseMain("main.cf", withDir.Replace(baseMainCF+mainCF))
	return frontend.Instance{
		Master: maincf.ParseMaster("master.cf", withDir.Replace(stockEntry+masterCF)),
		Value: func(name string) string {
			assignment, _ := main.Find(name)
			return assignment.Value
		},
	}
}

// advisedEntry matches an entry of master.cf in the result of Advice.
var advisedEntry = regexp.MustCompile(`-Me '[\w-]+/unix=([^']*)'`)

// TestTrace ensures that each broken link is found, and that the lines in the advice repair it.
func TestTrace(t *testing.T) {
	h := newHost(t)
	need := frontend.Need{Service: "proxymap", HasOtherTables: true}
	edited := func(old, new string) string { return strings.Replace(goodEntry, old, new, 1) }
	for name, test := range map[string]struct {
		mainCF   string
		masterCF string
		want     frontend.Outcome
	}{
		"correct":              {masterCF: goodEntry, want: frontend.ThisAgent},
		"symbolic link":        {masterCF: entryStart + "--run-dir=DIR/link/", want: frontend.ThisAgent},
		"relative directory":   {masterCF: entryStart + "\n  --run-dir { ../run }", want: frontend.ThisAgent},
		"variable":             {mainCF: "import_environment = TZ POSTRAFT_RUN_DIR=DIR/run", masterCF: entryStart, want: frontend.ThisAgent},
		"option over variable": {mainCF: "import_environment = POSTRAFT_RUN_DIR", masterCF: goodEntry, want: frontend.ThisAgent},
		"inherited variable":   {mainCF: "import_environment = POSTRAFT_RUN_DIR", masterCF: entryStart, want: frontend.NotKnown},
		"wrapper":              {masterCF: edited("postraft_proxymap", "wrapper"), want: frontend.NotKnown},
		"another agent":        {masterCF: entryStart + "--run-dir DIR/other", want: frontend.OtherAgent},
		"postconf -P":          {masterCF: goodEntry + " -n -o syslog_name=x proxymap", want: frontend.ThisAgent},

		"no entry":            {want: frontend.NoService},
		"other type":          {masterCF: edited("unix", "pass"), want: frontend.NoService},
		"public":              {masterCF: edited("unix -", "unix n"), want: frontend.BadEntry},
		"mistyped program":    {masterCF: edited("postraft_", "postraft1"), want: frontend.BadEntry},
		"absolute program":    {masterCF: edited("postraft_", "DIR/sbin/postraft_"), want: frontend.BadEntry},
		"not executable":      {masterCF: edited("postraft_", "postraft-"), want: frontend.BadEntry},
		"unknown option":      {masterCF: goodEntry + " --standy", want: frontend.BadEntry},
		"name of the writer":  {masterCF: goodEntry + " -n proxywrite", want: frontend.BadEntry},
		"passthrough to self": {masterCF: edited("proxymap-local", "proxymap"), want: frontend.BadEntry},
		"later stock entry":   {masterCF: goodEntry + "\nproxymap unix - - n - - proxymap", want: frontend.Stock},
		"missing directory":   {masterCF: goodEntry + " --run-dir DIR/missing", want: frontend.NoAgent},
		"wrong variable":      {mainCF: "import_environment = { POSTRAFT_RUN_DIR = DIR/empty }", masterCF: entryStart, want: frontend.NoAgent},
		"standby":             {masterCF: entryStart + "--run-dir DIR/empty --standby --data-dir DIR/data", want: frontend.OnStandby},
		"standby, no copy":    {masterCF: entryStart + "--run-dir DIR/empty --standby", want: frontend.NoAgent},
		"no passthrough":      {masterCF: edited("--passthrough proxymap-local", ""), want: frontend.NoPassthrough},
		"wrong passthrough":   {masterCF: edited("proxymap-local", "typo"), want: frontend.NoPassthrough},
		"stock, postconf -P":  {masterCF: goodEntry + "\n" + splitStockEntry, want: frontend.NoPassthrough},
		"stock without -n":    {masterCF: goodEntry + "\nproxymap-local unix - - n - - proxymap", want: frontend.NoPassthrough},
	} {
		in := h.instance(test.mainCF, test.masterCF)
		if got := frontend.Trace(in, need, h.agent); got.Outcome != test.want {
			t.Errorf("%s: got %+v, want the outcome %d", name, got, test.want)
		}
		if !test.want.IsFault() {
			continue
		}

		advice := frontend.Advice(in, need, h.agent)
		if !strings.Contains(advice, "a restart of Postfix ends this wait") {
			t.Errorf("%s: the advice %q does not mention a restart", name, advice)
		}
		repaired := test.masterCF
		for _, match := range advisedEntry.FindAllStringSubmatch(advice, -1) {
			repaired += "\n" + match[1]
		}
		if got := frontend.Trace(h.instance(test.mainCF, repaired), need, h.agent); got.Outcome != frontend.ThisAgent {
			t.Errorf("%s: after the advice %q, got %+v", name, advice, got)
		}
	}
}

// TestTrace_NoOtherTables ensures that a site with only raft tables needs no stock service.
func TestTrace_NoOtherTables(t *testing.T) {
	h := newHost(t)
	in := h.instance("", "proxymap unix - - n - 1 postraft_proxymap --run-dir DIR/run")
	if got := frontend.Trace(in, frontend.Need{Service: "proxymap"}, h.agent); got.Outcome != frontend.ThisAgent {
		t.Errorf("got %+v", got)
	}
}

// TestTrace_OwnSockets ensures that a service outside master.cf is judged by its socket, unless the agent is in another container.
func TestTrace_OwnSockets(t *testing.T) {
	h := newHost(t)
	h.agent.Sockets = []string{h.dir + "/queue/own"}
	for service, want := range map[string]frontend.Outcome{
		"../own":     frontend.OwnSocket,
		"../foreign": frontend.OtherAgent,
		"../typo":    frontend.NoService,
	} {
		need := frontend.Need{Service: service}
		if got := frontend.Trace(h.instance("", ""), need, h.agent); got.Outcome != want {
			t.Errorf("%s: got %+v, want the outcome %d", service, got, want)
		}
		if got := frontend.Trace(h.instance("", ""), need, frontend.Agent{Sockets: h.agent.Sockets}); got.Outcome != frontend.OwnSocket {
			t.Errorf("%s in a container: got %+v", service, got)
		}
	}
}

// TestAdvice_MainCF ensures that a fault in main.cf is corrected there, and not with another service.
func TestAdvice_MainCF(t *testing.T) {
	h := newHost(t)
	for mainCF, want := range map[string]string{
		"proxymap_service_name = typo":           "set proxymap_service_name = proxymap in main.cf",
		"proxymap_service_name = proxymap-local": "set proxymap_service_name = proxymap in main.cf",
		"master_service_disable = proxymap/unix": "remove the service from master_service_disable",
	} {
		in := h.instance(mainCF, goodEntry)
		need := frontend.Need{Service: in.Value("proxymap_service_name")}
		path := frontend.Trace(in, need, h.agent)
		if advice := frontend.Advice(in, need, h.agent); !path.Outcome.IsFault() || !strings.HasPrefix(advice, want) {
			t.Errorf("%s: got %+v with the advice %q", mainCF, path, advice)
		}
	}
}

// TestIsBroken ensures that only the entries decide whether a service is broken, and not the agent to which they lead.
func TestIsBroken(t *testing.T) {
	h := newHost(t)
	for name, test := range map[string]struct {
		masterCF string
		want     bool
	}{
		"correct":            {masterCF: goodEntry},
		"no agent":           {masterCF: entryStart + "--run-dir DIR/empty"},
		"stock":              {masterCF: "proxymap unix - - n - - proxymap"},
		"wrapper":            {masterCF: "proxymap unix - - n - - wrapper"},
		"no entry":           {want: true},
		"no program":         {masterCF: "proxymap unix - - n - - typo", want: true},
		"unknown option":     {masterCF: goodEntry + " --standy", want: true},
		"stock with standby": {masterCF: "proxymap unix - - n - - proxymap --standby", want: true},
		"bad passthrough":    {masterCF: entryStart + "--run-dir DIR/empty\n" + splitStockEntry, want: true},
	} {
		need := frontend.Need{Service: "proxymap", HasOtherTables: true}
		if got := frontend.IsBroken(h.instance("", test.masterCF), need); got != test.want {
			t.Errorf("%s: got %v, want %v", name, got, test.want)
		}
	}
}
