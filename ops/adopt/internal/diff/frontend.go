package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/dict/maincf"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/postfix/frontend"
	"postraft/proxy/master"
)

// This file puts the front end into master.cf. The front end is postraft's replacement for the stock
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
// keeps everything else from the site's original line, which can thus be restored from it (disconnect.go).
//
// Invariant: Postfix works after each single edit. So a passthrough service is added before its front end, and removed after it.

// stockSuffix turns the name of a proxymap service into that of its passthrough service.
const stockSuffix = "-local"

// processLimitColumn is the index of the process limit among the fields of a service.
const processLimitColumn = observe.CommandColumn - 1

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
		_, rest := frontend.CutStandbyOptions(command)
		return slices.Concat(rest, arguments)
	}
}

// addFrontEnd adds the edits that make both proxymap services run the front end. An empty runDir means the agent's default.
func (c *Change) addFrontEnd(observed *observe.Settings, wanted *plan.FrontEnd, runDir string) error {
	if runDir != "" && !observe.IsPlain(runDir) {
		return api.Errorf(api.Config, "master.cf cannot hold the directory %q", runDir).
			Advise("choose a run_dir without white space and special characters")
	}
	agentDir := cmp.Or(runDir, api.DefaultRunDir)
	standby := standbyArguments(wanted)
	for _, name := range observed.ProxymapServices() {
		service, _ := observed.Service(unixService(name))
		if service.IsFrontEnd() {
			if err := c.correctFrontEnd(observed, service, wanted, agentDir); err != nil {
				return err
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
	c.Broken = brokenServices(observed, c.Connect)
	return nil
}

// needOf returns what Postfix wants from a proxymap service.
func needOf(observed *observe.Settings, name string) frontend.Need {
	return frontend.Need{Service: name, IsWrite: name == observed.Value("proxywrite_service_name"), HasOtherTables: true}
}

// brokenServices returns the names of the proxymap services that some edits change, and that cannot work before that.
func brokenServices(observed *observe.Settings, edits []Edit) []string {
	var broken []string
	for _, name := range observed.ProxymapServices() {
		if len(EditsOfServices(edits, name)) > 0 && frontend.IsBroken(frontEndInstance(observed), needOf(observed, name)) {
			broken = append(broken, name)
		}
	}
	return broken
}

// EditsOfServices returns those of the edits that replace or remove the lines of the named proxymap services.
func EditsOfServices(edits []Edit, names ...string) []Edit {
	var selected []Edit
	for _, name := range names {
		isOfOther := func(e Edit) bool { return e.Target != unixService(name) }
		selected = append(selected, slices.DeleteFunc(slices.Clone(edits), isOfOther)...)
	}
	return selected
}

// ServiceAdditions returns the edits of the groups Connect and Trial whose services master.cf does not have yet.
func (c *Change) ServiceAdditions(observed *observe.Settings) []Edit {
	return slices.DeleteFunc(slices.Concat(c.Connect, c.Trial), func(e Edit) bool {
		_, exists := observed.Service(e.Target)
		return exists
	})
}

// correctFrontEnd adds the edits for a service that already runs the front end. A line that does not lead to the agent in runDir is
// replaced, and keeps only its options -o. Like a new one, an edited line is first tested without --standby.
//
// A line that leads to another running agent is an error, because that agent's cluster may have other entries in tables of the same names.
func (c *Change) correctFrontEnd(observed *observe.Settings, service observe.Service, wanted *plan.FrontEnd, runDir string) error {
	name := service.Fields[0]
	files := frontEndInstance(observed)
	need := needOf(observed, name)
	present, _ := frontend.CutStandbyOptions(service.Fields)
	standby := standbyArguments(wanted)

	// Only an agent that has answered proves that runDir is right. The operator may have forgotten --run-dir on this command.
	isConfirmed := wanted.ConfirmedDataDir != ""
	path := frontend.Trace(files, need, frontend.Agent{RunDir: runDir})
	if !isConfirmed || path.Outcome == frontend.ThisAgent {
		if !present.WorkWith(wanted.ConfirmedDataDir) {
			c.Connect = append(c.Connect, deriveService(name, service, replacingStandby(standby)))
			c.Trial = append(c.Trial, deriveService(name, service, replacingStandby(nil)))
		}
		return nil
	}
	if path.Outcome == frontend.OtherAgent {
		return api.Errorf(api.Config, "the service %s in master.cf uses another agent, which runs in %s", name, path.RunDir).
			Advise("repeat the command with --run-dir %s; to move this Postfix to the agent in %s, first change --run-dir in master.cf",
				tablefile.ShellQuote(path.RunDir), runDir)
	}

	entries := frontend.WorkingEntries(files, need, runDir)
	if entries.Stock != nil {
		c.Connect = append(c.Connect, setService(withSiteSettings(entries.Stock, observed, service)))
	}
	frontEnd := withOverrides(entries.FrontEnd, files, service)
	c.Connect = append(c.Connect, setService(slices.Concat(frontEnd, standby)))
	c.Trial = append(c.Trial, setService(frontEnd))
	return nil
}

// withSiteSettings returns the fields of a new passthrough line with the settings of the line that it replaces. If there is no such
// line, it takes the options of the front end.
func withSiteSettings(fields []string, observed *observe.Settings, frontEnd observe.Service) []string {
	replaced, exists := observed.Service(unixService(fields[0]))
	if !exists {
		return withOverrides(fields, frontEndInstance(observed), frontEnd)
	}
	return withSettingsOf(fields, observed, replaced)
}

// withSettingsOf returns the fields of a new stock line with the options -o of another service, and with its process limit, which caps
// the connections to a database.
func withSettingsOf(fields []string, observed *observe.Settings, replaced observe.Service) []string {
	if fields[processLimitColumn] == "-" { // The service for writes must keep its limit of one.
		fields[processLimitColumn] = replaced.Fields[processLimitColumn]
	}
	return withOverrides(fields, frontEndInstance(observed), replaced)
}

func frontEndInstance(observed *observe.Settings) frontend.Instance {
	var masterCF strings.Builder
	for _, service := range observed.Services {
		fmt.Fprintln(&masterCF, strings.Join(service.Fields, " "))
	}
	return frontend.Instance{Master: maincf.ParseMaster("master.cf", masterCF.String()), Value: observed.Value}
}

// withOverrides returns the fields of a new line with the options -o of an existing service. They go directly after the command, where
// postconf(1) recognizes them.
func withOverrides(fields []string, files frontend.Instance, service observe.Service) []string {
	entry, _ := files.Master.Find(service.Name)
	var options []string
	for _, option := range entry.Options {
		options = append(options, "-o", frontend.Quote(option.Name+"="+option.Value))
	}
	return slices.Insert(fields, observe.CommandColumn+1, options...)
}

// ensureStockService returns the line that the front end replaces. If master.cf lacks it, an edit adds the default line, and the
// record of the migration says so. If its passthrough service exists, the line was merely lost, and a revert must not remove it.
func (c *Change) ensureStockService(observed *observe.Settings, name string) observe.Service {
	c.Record.AddedServices = without(c.Record.AddedServices, unixService(name))
	stock, exists := observed.Service(unixService(name))
	if !exists {
		stock = defaultService(observed, name)
		c.Connect = append(c.Connect, setService(stock.Fields))
	}
	if _, hasPassthrough := observed.Service(unixService(name + stockSuffix)); !exists && !hasPassthrough {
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
	const processLimit = "1"
	fields := slices.Concat(stock.Fields[:processLimitColumn], []string{processLimit, observed.FrontEndProgram()})

	// The order of the options matters to postconf(1). It recognizes -o only before the others. It would also read the "o" in
	// --passthrough as -o, unless an option with an argument, here -n, comes first.
	for _, override := range observed.Overrides(name) {
		fields = append(fields, "-o", frontend.Quote(override))
	}
	if runDir != "" {
		fields = append(fields, "--run-dir", runDir)
	}
	return append(fields, "-n", name, "--passthrough", name+stockSuffix)
}

func standbyArguments(wanted *plan.FrontEnd) []string {
	if wanted.DataDir == "" {
		return []string{"--standby"}
	}
	return []string{"--standby", "--data-dir", frontend.Quote(wanted.DataDir)}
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
