package settings

// This file reports what Postfix only mentions in its log, where nobody looks: parameters and restrictions that have no effect, and a
// domain in two address classes. It reads the files of the instance, so it runs on their host.

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/base/spelling"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/pass"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/parameter"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/syntax"
	"postraft/ops/route/conf"
	"postraft/ops/route/restriction"
)

// AuditMainCF checks main.cf and the options in master.cf as they are written.
func (c *Checker) AuditMainCF() {
	if len(c.Config.Services()) == 0 {
		c.reportEmptyMasterCF()
		return
	}
	written, err := mta.ReadSettings(c.Config.Dir())
	if fault, isFault := errors.AsType[*maincf.Error](err); isFault {
		c.AddProblem(findings.SyntaxProblem(fault))
		return
	}
	if err != nil {
		c.AddProblem(findings.NotChecked("", "main.cf cannot be read: "+err.Error(), "make it readable"))
		return
	}
	c.checkRepeated(written)
	c.checkUnused(written)
	c.checkIndented(written)
	c.checkStrayText(written)
	c.checkTableFiles()
	c.checkReferences(written)
	c.checkMilters(written)
	c.checkUnreachable(written)
	c.checkLiteralDomains(written)
	c.checkOriginFile(written)
}

// reportEmptyMasterCF explains an instance without services, unless Postfix cannot read its files, which has been reported.
func (c *Checker) reportEmptyMasterCF() {
	if c.Config.HasMasterCF() && len(c.Config.Check(nil)) == 0 {
		at := maincf.Assignment{File: filepath.Join(c.Config.Dir(), "master.cf")}
		c.reportInvalid(at, "master.cf has no services, so Postfix handles no mail", "restore the file")
	}
}

// remark records a setting that is untidy, but is not known to harm mail.
func (c *Checker) remark(at maincf.Assignment, message, hint string) {
	problem := api.Problem{Kind: api.IneffectiveSetting, File: at.File, Line: at.Line, Message: message, Hint: hint}
	c.AddRemark(problem)
}

// reportInvalid records a setting with which Postfix cannot work.
func (c *Checker) reportInvalid(at maincf.Assignment, message, hint string) {
	c.AddProblem(api.Problem{Kind: api.InvalidConfig, File: at.File, Line: at.Line, Message: message, Hint: hint})
}

func (c *Checker) checkRepeated(written mta.WrittenSettings) {
	previous := map[string]maincf.Assignment{}
	for _, setting := range written {
		if setting.Service != "" {
			continue
		}
		// Like Postfix, the check does not mind the same value twice.
		if earlier, isRepeated := previous[setting.Name]; isRepeated && earlier.Value != setting.Value {
			c.remark(setting, fmt.Sprintf("%s is set again, so line %d has no effect", setting.Name, earlier.Line), "keep one of the two")
		}
		previous[setting.Name] = setting
	}
}

// checkUnused finds the parameters that neither Postfix nor another setting reads.
func (c *Checker) checkUnused(written mta.WrittenSettings) {
	names := c.parameterNames()
	isComplete := !c.LacksDefaults && (c.Site.Offline == nil || c.Site.Offline.HasAllDefaults)
	for _, setting := range written {
		if slices.Contains(names, setting.Name) || parameter.IsModelled(setting.Name) || written.Defines(setting.Name, c.Config) {
			continue
		}
		if dict.Lookalike([]byte(setting.Name)) != "" {
			continue // checkStrayText names the cause.
		}
		message := fmt.Sprintf("Postfix has no parameter %s, and ignores it", findings.Shorten(setting.Name))
		closest := spelling.Closest(setting.Name, names)
		switch {
		case closest != "" && (isComplete || isSurelyMistyped(setting.Name, closest)):
			c.remark(setting, message, "did you mean "+closest+"?")
		case isComplete:
			c.remark(setting, message, "correct the name, or delete the setting")
		}
	}
}

// assignment matches "name =" at the start of a word, and captures the name.
var assignment = regexp.MustCompile(`(?:^|\s)(\w+)\s*=`)

// checkIndented finds the settings that a leading space has joined to the previous one, as happens when only the # of "# name = value"
// is deleted.
func (c *Checker) checkIndented(written mta.WrittenSettings) {
	names := c.parameterNames()
	for _, setting := range written {
		// Inline tables and milters have assignments of their own, in braces.
		afterBraces := setting.Value[strings.LastIndexByte(setting.Value, '}')+1:]
		for _, match := range assignment.FindAllStringSubmatch(afterBraces, -1) {
			if name := match[1]; setting.Service == "" && slices.Contains(names, name) {
				message := fmt.Sprintf("Postfix takes the setting of %s for a part of the value of %s", name, setting.Name)
				c.remark(setting, message, "start a line with "+name+", without white space before it")
			}
		}
	}
}

// checkReferences finds a misspelt $name. Other undefined names may be macros such as $user, or be left empty on purpose.
func (c *Checker) checkReferences(written mta.WrittenSettings) {
	names := c.parameterNames()
	for _, setting := range written {
		for _, name := range maincf.References(setting.Value) {
			isWritten := slices.ContainsFunc(written, func(other maincf.Assignment) bool { return other.Name == name })
			isForShell := name == strings.ToUpper(name) // as $EXTENSION is in mailbox_command
			if slices.Contains(names, name) || isWritten || isForShell {
				continue
			}
			if closest := spelling.Closest(name, names); closest != "" && isSurelyMistyped(name, closest) {
				c.remark(setting, fmt.Sprintf("$%s in %s is not defined, and so is empty", name, setting.Name), "did you mean $"+closest+"?")
			}
		}
	}
}

// checkMilters finds a milter without the type of its socket. Postfix then stops all mail of the service, or lets it pass unfiltered.
func (c *Checker) checkMilters(written mta.WrittenSettings) {
	for _, service := range c.SMTPServices() {
		server := service.Server()
		for _, milter := range dict.Words(server.Value("smtpd_milters")) {
			typ, _, _ := strings.Cut(milter, ":")
			if typ == "inet" || typ == "unix" || typ == "local" || strings.HasPrefix(milter, "{") {
				continue
			}
			const format = "%q in smtpd_milters is not the address of a milter, so mail is stopped or stays unfiltered"
			at := written.Find("smtpd_milters", server.String())
			c.reportInvalid(at, fmt.Sprintf(format, findings.Shorten(milter)), "write inet:host:port or unix:path")
			break
		}
	}
}

// parameterNames returns the names that Postfix knows, sorted. One main.cf often serves several versions, so it adds those of the latest.
func (c *Checker) parameterNames() []string {
	installed := c.Config.Parameters() // postconf(1) leaves out the unused ones.
	if c.Site.Offline != nil {
		installed = c.Site.Offline.Defaults
	}
	var names []string
	for _, parameters := range []map[string]string{installed, parameter.Defaults()} {
		for name, value := range parameters {
			names = append(names, name)
			// The previous name of a parameter lives on in its default, as virtual_maps does.
			names = append(names, maincf.References(value)...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isSurelyMistyped reports whether a name is too close to a parameter to be another one. Many exist for each of smtp, smtpd and lmtp.
func isSurelyMistyped(name, closest string) bool {
	daemon, _, _ := strings.Cut(name, "_")
	closestDaemon, _, _ := strings.Cut(closest, "_")
	isOfOtherDaemon := slices.Contains([]string{"smtp", "smtpd", "lmtp"}, daemon) && daemon != closestDaemon
	return !isOfOtherDaemon && spelling.Distance(strings.ToLower(name), closest, 2) < 2
}

// checkUnreachable finds the restrictions that follow one which always decides.
func (c *Checker) checkUnreachable(written mta.WrittenSettings) {
	for _, service := range c.Config.UsedServices() {
		if service.Command() != "smtpd" {
			continue
		}
		for _, list := range restrictionLists(service) {
			restrictions := list.Parse(service.Value(list.Parameter))
			last := slices.IndexFunc(restrictions, syntax.AlwaysDecides)
			if last < 0 || last == len(restrictions)-1 {
				continue
			}
			final := restrictions[last].Name
			message := fmt.Sprintf("%s in %s is never reached, because it follows %s", restrictions[last+1].Spelling, list.Parameter, final)
			c.remark(written.Find(list.Parameter, service.String()), message, "move "+final+" to the end of the list")
		}
	}
}

// restrictionLists returns the lists of an SMTP server, and one for each of its restriction classes.
func restrictionLists(server *conf.Service) []restriction.List {
	lists := restriction.Lists()
	for _, class := range dict.Words(server.Value("smtpd_restriction_classes")) {
		lists = append(lists, restriction.List{Parameter: class})
	}
	return lists
}

// checkLiteralDomains finds the domains that main.cf puts into two address classes. One that a table lists is reported at its entry.
func (c *Checker) checkLiteralDomains(written mta.WrittenSettings) {
	tables := c.FixedTables(catalog.Domains)
	var conflicts api.Problems
	c.Batch(func() {
		conflicts = nil
		for _, class := range catalog.AddressClasses() {
			for _, domain := range c.LiteralDomains(class) {
				if c.Ctx.Err() != nil || slices.ContainsFunc(tables, func(table string) bool { return c.HasKey(table, domain) }) {
					continue
				}
				if classes := c.ClassesOf(domain); classes != nil {
					conflict := pass.ConflictProblem(domain, classes)
					at := written.Find(classes[1], "")
					conflict.File = at.File
					conflict.Line = at.Line
					conflicts = append(conflicts, conflict)
				}
			}
		}
	})
	for _, conflict := range conflicts {
		c.AddProblem(conflict)
	}
}

// checkOriginFile reports a missing /etc/mailname, without which no program of Debian's Postfix starts.
func (c *Checker) checkOriginFile(written mta.WrittenSettings) {
	path := c.Config.Value("myorigin")
	if !strings.HasPrefix(path, "/") || c.TracerAfter.ReadFile == nil || c.Config.UsesOwnSockets() {
		return // With its own sockets, the agent may run in another container.
	}
	if _, err := c.TracerAfter.ReadFile(path); errors.Is(err, fs.ErrNotExist) {
		message := path + " in myorigin does not exist, so Postfix cannot start"
		c.reportInvalid(written.Find("myorigin", ""), message, "write the domain into that file, or into myorigin")
	}
}
