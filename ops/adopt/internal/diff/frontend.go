package diff

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/proxy/master"
)

// This file puts the front end into master.cf, and takes it out again. The stock proxymap(8) keeps running under another name, for
// the tables that are not raft tables:
//
//	proxymap       unix - - n - 1 postraft_proxymap -n proxymap --passthrough proxymap-local --standby
//	proxymap-local unix - - n - - proxymap -n proxymap
//
// The second line is the site's original one, so the way back restores it from there.

// stockService returns the line that Postfix's own master.cf has for a service of proxymap(8).
func stockService(s *observe.Settings, name string) observe.Service {
	processes := "-"
	if name == s.Value("proxywrite_service_name") {
		processes = "1"
	}
	return observe.Service{Name: name + "/unix", Fields: []string{name, "unix", "-", "-", "n", "-", processes, "proxymap"}}
}

// appending returns a function for deriveService that adds arguments.
func appending(arguments ...string) func([]string) []string {
	return func(command []string) []string { return slices.Concat(command, arguments) }
}

// trimming is the opposite of appending.
func trimming(arguments ...string) func([]string) []string {
	return func(command []string) []string {
		return strings.Fields(strings.TrimSuffix(strings.Join(command, " "), " "+strings.Join(arguments, " ")))
	}
}

// stockSuffix is appended to the name of a service that has made room for the front end.
const stockSuffix = "-local"

// addFrontEnd adds the edits that give both proxymap services the front end. An empty runDir means the agent's default.
func (c *Change) addFrontEnd(observed *observe.Settings, wanted *plan.FrontEnd, runDir string) error {
	if runDir != "" && !observe.IsPlain(runDir) {
		return api.Errorf(api.Config, "master.cf cannot hold the directory %q", runDir).
			Advise("choose a run_dir without white space and special characters")
	}
	standby := standbyArguments(wanted)
	for _, name := range observed.ProxymapServices() {
		present, _ := observed.Service(name + "/unix")
		if !present.IsFrontEnd() {
			stock := c.moveStockService(observed, name)
			front := frontEndService(observed, stock, runDir)
			c.Connect = append(c.Connect, setService(slices.Concat(front, standby)))
			c.Trial = append(c.Trial, setService(front))
		} else if wanted.HasStandby && !slices.Contains(present.Fields, "--standby") {
			c.Connect = append(c.Connect, deriveService(name, present, appending(standby...)))
		}
	}
	return nil
}

// moveStockService adds the edits that make a service of proxymap(8) available under another name, and returns that service. If
// master.cf lacks it, it is added first.
func (c *Change) moveStockService(observed *observe.Settings, name string) observe.Service {
	stock, exists := observed.Service(name + "/unix")
	c.Record.AddedServices = without(c.Record.AddedServices, name+"/unix")
	if !exists {
		stock = stockService(observed, name)
		c.Connect = append(c.Connect, setService(stock.Fields))
		c.Record.AddedServices = append(c.Record.AddedServices, stock.Name)
	}
	c.undo = append(c.undo, setService(stock.Fields))

	moved := name + stockSuffix
	if _, isMoved := observed.Service(moved + "/unix"); !isMoved {
		c.Connect = append(c.Connect, deriveService(moved, stock, appending("-n", name)))
		c.undo = append(c.undo, removeService(moved+"/unix"))
	}
	return stock
}

// frontEndService returns the fields of the line that replaces a stock service. The front end keeps its overrides.
func frontEndService(observed *observe.Settings, stock observe.Service, runDir string) []string {
	const processLimit = "1"
	name := stock.Fields[0]
	fields := slices.Concat(stock.Fields[:observe.CommandColumn-1], []string{processLimit, observed.FrontEndProgram()})
	for _, option := range observed.Overrides(name) { // postconf(1) sees -o only before the other options.
		fields = append(fields, "-o", asOneArgument(option))
	}
	if runDir != "" {
		fields = append(fields, "--run-dir", runDir)
	}
	// Without an option that has an argument before it, postconf(1) would take the "o" in --passthrough for the option -o.
	return append(fields, "-n", name, "--passthrough", name+stockSuffix)
}

func standbyArguments(wanted *plan.FrontEnd) []string {
	switch {
	case !wanted.HasStandby:
		return nil
	case wanted.DataDir == "":
		return []string{"--standby"}
	default:
		return []string{"--standby", "--data-dir", asOneArgument(wanted.DataDir)}
	}
}

func asOneArgument(text string) string {
	if strings.ContainsAny(text, dict.Blanks) {
		return "{" + text + "}"
	}
	return text
}

// removeFrontEnd adds the edits that give both proxymap services their original lines. Postfix works after each of them.
func (c *Change) removeFrontEnd(observed *observe.Settings) {
	var restored, removed []Edit
	for _, name := range observed.ProxymapServices() {
		front, _ := observed.Service(name + "/unix")
		if !front.IsFrontEnd() {
			continue
		}
		local, hasLocal := observed.Service(front.Option("--passthrough") + "/unix")
		switch {
		case slices.Contains(c.Record.AddedServices, front.Name):
			restored = append(restored, removeService(front.Name))
		case hasLocal:
			restored = append(restored, deriveService(name, local, trimming("-n", name)))
		default:
			restored = append(restored, setService(stockService(observed, name).Fields))
		}
		if hasLocal {
			removed = append(removed, removeService(local.Name))
		}
	}
	c.Disconnect = append(restored, removed...)
}

// FrontEndNotes says what is wrong with the name or the installation of the front end, once the steps are carried out.
func FrontEndNotes(s *observe.Settings, steps *Steps) (notes []string) {
	for _, name := range []string{master.FormerProgram, master.DamagedProgram} {
		if slices.ContainsFunc(s.Services, func(v observe.Service) bool { return v.Command() == name }) {
			notes = append(notes, master.RenameAdvice(s.Dir(), name))
		}
	}
	needsProgram := len(steps.FrontEnd) > 0 || len(notes) > 0
	if !needsProgram || s.HasDaemon(master.Program) {
		return notes
	}
	program := s.DaemonPath(master.Program)
	if s.HasDaemon(master.FormerProgram) {
		return append(notes, fmt.Sprintf("the front end is installed only as %s, a name that postfix upgrade-configuration corrupts; "+
			"first run: ln -s %[1]s %s", master.FormerProgram, observe.Quote(program)))
	}
	return append(notes, program+" is missing: install it before the change, with the package or make install")
}
