package diff

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/internal/feature/adopted"
	"postraft/proxy/master"
)

// This file puts the front end into master.cf, and takes it out again. The front end is postraft's replacement for the stock
// proxymap(8), which is the one that comes with Postfix. It passes requests for other tables than raft tables through to the stock
// program, which therefore keeps running under another name. The line
//
//	proxymap       unix - - n - - proxymap
//
// becomes
//
//	proxymap       unix - - n - 1 postraft_proxymap -n proxymap --passthrough proxymap-local --standby
//	proxymap-local unix - - n - - proxymap -n proxymap
//
// and likewise for proxywrite. With --standby, the front end answers from a copy on disk while the agent is down. The passthrough line
// keeps everything else from the site's original line, which can thus be restored from it.
//
// Invariant: Postfix works after each single edit. So a passthrough service is added before its front end, and removed after it.

// stockSuffix turns the name of a proxymap service into that of its passthrough service.
const stockSuffix = "-local"

// unixService returns the name/type by which postconf(1) and observe.Settings identify a service of the type unix.
func unixService(name string) string {
	return name + "/unix"
}

// defaultService returns the line that Postfix's default master.cf has for a service of proxymap(8).
func defaultService(s *observe.Settings, name string) observe.Service {
	processLimit := "-"
	if name == s.Value("proxywrite_service_name") {
		processLimit = "1"
	}
	return observe.Service{Name: unixService(name), Fields: []string{name, "unix", "-", "-", "n", "-", processLimit, "proxymap"}}
}

// appending returns a function that appends arguments to the command of a service.
func appending(arguments ...string) func([]string) []string {
	return func(command []string) []string { return slices.Concat(command, arguments) }
}

// trimming returns a function that removes arguments from the end of the command of a service, if they are there.
func trimming(arguments ...string) func([]string) []string {
	return func(command []string) []string {
		return strings.Fields(strings.TrimSuffix(strings.Join(command, " "), " "+strings.Join(arguments, " ")))
	}
}

// replacingStandby returns a function that replaces the options --standby and --data-dir in the command of a service.
func replacingStandby(arguments []string) func([]string) []string {
	return func(command []string) []string {
		_, rest := adopted.CutStandbyOptions(command)
		return slices.Concat(rest, arguments)
	}
}

// addFrontEnd adds the edits that make both proxymap services run the front end. An empty runDir means the agent's default.
func (c *Change) addFrontEnd(observed *observe.Settings, wanted *plan.FrontEnd, runDir string) error {
	if runDir != "" && !observe.IsPlain(runDir) {
		return api.Errorf(api.Config, "master.cf cannot hold the directory %q", runDir).
			Advise("choose a run_dir without white space and special characters")
	}
	standby := standbyArguments(wanted)
	for _, name := range observed.ProxymapServices() {
		service, _ := observed.Service(unixService(name))
		if service.IsFrontEnd() {
			present, _ := adopted.CutStandbyOptions(service.Fields)
			if wanted.HasStandby && !present.WorkWith(wanted.ConfirmedDataDir) {
				c.Connect = append(c.Connect, deriveService(name, service, replacingStandby(standby)))
			}
			continue
		}

		stock := c.ensureStockService(observed, name)
		c.ensurePassthrough(observed, name, stock)
		frontEnd := frontEndFields(observed, name, stock, runDir)
		c.Connect = append(c.Connect, setService(slices.Concat(frontEnd, standby)))

		// The front end is first tested without --standby, which would hide that it cannot reach the agent.
		c.Trial = append(c.Trial, setService(frontEnd))
	}
	return nil
}

// ensureStockService returns the line that the front end replaces. If master.cf lacks it, an edit adds the default line, and the
// record of the migration says so.
func (c *Change) ensureStockService(observed *observe.Settings, name string) observe.Service {
	c.Record.AddedServices = without(c.Record.AddedServices, unixService(name))
	stock, exists := observed.Service(unixService(name))
	if !exists {
		stock = defaultService(observed, name)
		c.Connect = append(c.Connect, setService(stock.Fields))
		c.Record.AddedServices = append(c.Record.AddedServices, stock.Name)
	}
	c.undo = append(c.undo, setService(stock.Fields))
	return stock
}

// ensurePassthrough adds the edit that copies a stock service to its passthrough service, unless master.cf has that already.
func (c *Change) ensurePassthrough(observed *observe.Settings, name string, stock observe.Service) {
	passthrough := name + stockSuffix
	if _, exists := observed.Service(unixService(passthrough)); exists {
		return
	}
	c.Connect = append(c.Connect, deriveService(passthrough, stock, appending("-n", name)))
	c.undo = append(c.undo, removeService(unixService(passthrough)))
}

// frontEndFields returns the fields of the line that replaces a stock service. The front end keeps the -o options of that service.
func frontEndFields(observed *observe.Settings, name string, stock observe.Service, runDir string) []string {
	const (
		processLimitColumn = observe.CommandColumn - 1
		processLimit       = "1"
	)
	fields := slices.Concat(stock.Fields[:processLimitColumn], []string{processLimit, observed.FrontEndProgram()})

	// The order of the options matters to postconf(1). It recognizes -o only before the others. It would also read the "o" in
	// --passthrough as -o, unless an option with an argument, here -n, comes first.
	for _, override := range observed.Overrides(name) {
		fields = append(fields, "-o", asOneArgument(override))
	}
	if runDir != "" {
		fields = append(fields, "--run-dir", runDir)
	}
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

// asOneArgument quotes a text with white space in the way of master(5).
func asOneArgument(text string) string {
	if strings.ContainsAny(text, dict.Blanks) {
		return "{" + text + "}"
	}
	return text
}

// removeFrontEnd adds the edits that give both proxymap services their original lines, and then remove the passthrough services.
func (c *Change) removeFrontEnd(observed *observe.Settings) {
	var restorations, removals []Edit
	for _, name := range observed.ProxymapServices() {
		frontEnd, _ := observed.Service(unixService(name))
		if !frontEnd.IsFrontEnd() {
			continue
		}
		passthrough, hasPassthrough := observed.Service(unixService(frontEnd.Option("--passthrough")))
		wasAddedByMigration := slices.Contains(c.Record.AddedServices, frontEnd.Name)
		switch {
		case wasAddedByMigration:
			restorations = append(restorations, removeService(frontEnd.Name))
		case hasPassthrough:
			restorations = append(restorations, deriveService(name, passthrough, trimming("-n", name)))
		default:
			restorations = append(restorations, setService(defaultService(observed, name).Fields))
		}
		if hasPassthrough {
			removals = append(removals, removeService(passthrough.Name))
		}
	}
	c.Disconnect = slices.Concat(restorations, removals)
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
			"first run: ln -s %[1]s %s", master.FormerProgram, tablefile.ShellQuote(program)))
	}
	return append(notes, program+" is missing: install it before the change, with the package or make install")
}
