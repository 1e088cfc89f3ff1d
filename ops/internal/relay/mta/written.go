package mta

// A conf.Config has only the final value of each parameter. This file keeps what was written, and where, so that a check can point at it.

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/route/conf"
)

// A Setting is one "name = value" in main.cf, or one option -o in master.cf.
type Setting struct {
	Name    string
	Value   string // unexpanded
	Service string // name/type; empty in main.cf
	File    string
	Line    int // on which the setting or its service starts
}

// WrittenSettings has the settings of main.cf and then those of master.cf, in order.
type WrittenSettings []Setting

// masterOption matches "-o name=value" and "-o { name = value }". It captures the name and the value of whichever form it has found.
var masterOption = regexp.MustCompile(`\s-o\s*(?:([\w.-]+)=(\S*)|\{\s*([\w.-]+)\s*=((?:[^{}]|\{[^}]*\})*))`)

// ReadSettings returns the settings of the instance in a directory. A fault in a line is a *ConfigError.
func ReadSettings(dir string) (WrittenSettings, error) {
	files, err := readConfigFiles(dir)
	if err != nil {
		return nil, err
	}
	assignments, _, err := files.parseMainCF()
	if err != nil {
		return nil, err
	}
	var written WrittenSettings
	for _, a := range assignments {
		written = append(written, Setting{Name: a.name, Value: a.value, File: a.file, Line: a.line})
	}
	for line := range dict.LogicalLines(strings.NewReader(files.masterCF)) {
		// The options after argv= belong to an external command.
		text, _, _ := strings.Cut(string(line.Text), "argv=")
		fields := strings.Fields(text)
		if line.Comment || line.Orphan || len(fields) < 2 {
			continue
		}
		for _, option := range masterOption.FindAllStringSubmatch(text, -1) {
			written = append(written, Setting{
				Name:    option[1] + option[3],
				Value:   option[2] + option[4],
				Service: fields[0] + "/" + fields[1],
				File:    filepath.Join(dir, "master.cf"),
				Line:    line.Line,
			})
		}
	}
	return written, nil
}

// Find returns the setting that gives a service its value of a parameter, or the zero value if that is the default.
func (w WrittenSettings) Find(name, service string) Setting {
	for _, setting := range slices.Backward(w) {
		if setting.Name == name && (setting.Service == "" || setting.Service == service) {
			return setting
		}
	}
	return Setting{}
}

// transportParameter matches the parameters that Postfix defines for each service (postconf_service.c), and captures the service.
var transportParameter = regexp.MustCompile(`^(.+?)_(time_limit|delivery_slot_(cost|discount|loan)|minimum_delivery_slots` +
	`|destination_concurrency_(failed_cohort_limit|limit|negative_feedback|positive_feedback)|initial_destination_concurrency` +
	`|(destination|transport)_rate_delay|(destination_|extra_)?recipient_limit|recipient_refill_(delay|limit))$`)

// legacyDatabase matches a table such as ldap:people, whose settings are the parameters people_server_host and so on.
var legacyDatabase = regexp.MustCompile(`\b(?:ldap|memcache|mongodb|mysql|pgsql|sqlite):([\w-]+)`)

// Defines reports whether the configuration itself gives a name a meaning: as a variable, a restriction class, or a setting of a
// transport or a database.
func (w WrittenSettings) Defines(name string, config *conf.Config) bool {
	for _, setting := range w {
		if slices.Contains(maincf.References(setting.Value), name) {
			return true
		}
		for _, database := range legacyDatabase.FindAllStringSubmatch(setting.Value, -1) {
			if strings.HasPrefix(name, database[1]) {
				return true
			}
		}
	}
	for _, service := range config.Services() {
		if slices.Contains(dict.Words(service.Value("smtpd_restriction_classes")), name) {
			return true
		}
	}
	parts := transportParameter.FindStringSubmatch(name)
	if parts == nil {
		return false
	}
	isOnPort := strings.Contains(parts[1], ":")
	return isOnPort || config.Transport(parts[1]) != nil
}
