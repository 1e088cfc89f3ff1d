package site

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/postfix"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// maxProfileFile is the size in bytes of the largest file that a profile includes.
const maxProfileFile = 32 << 10

// A hostProfile is what a node posts. Other releases read it, so the names of its fields must not change.
type hostProfile struct {
	Instances []instanceProfile `json:"instances"`
	HasMore   bool              `json:"has_more,omitempty"` // the host has instances that do not use postraft
	Failure   string            `json:"failure,omitempty"`  // why the present files of an instance cannot be used

	PasswordUses []passwordUse `json:"password_uses,omitempty"` // also those of the instances that do not use postraft
}

type instanceProfile struct {
	conf.Profile
	Version string            `json:"version"`
	Mirrors map[string]string `json:"mirrors,omitempty"`
	Files   map[string]string `json:"files,omitempty"` // the small public ones in postfix.ListParameters, by path
}

func describeHost(setups []mta.Setup, hasMore bool, failure error) hostProfile {
	host := hostProfile{HasMore: hasMore}
	if failure != nil {
		host.Failure = failure.Error()
	}
	for _, setup := range setups {
		host.Instances = append(host.Instances, instanceProfile{
			Profile: setup.Config.Profile(),
			Version: setup.Version,
			Mirrors: setup.Mirrors,
			Files:   readListFiles(setup.Config),
		})
	}
	return host
}

// A hostState is what the posted profile of this host is built from.
type hostState struct {
	inUse    []mta.Setup
	hasMore  bool // see hostProfile.HasMore
	imported []ImportedFile
	readers  []mta.Setup // the instances that may read an imported file, including those of inUse
}

func (h hostState) equal(other hostState) bool {
	return h.hasMore == other.hasMore &&
		slices.Equal(h.imported, other.imported) &&
		slices.EqualFunc(h.inUse, other.inUse, hasSameProfile) &&
		slices.EqualFunc(h.readers, other.readers, hasSameProfile)
}

// hasSameProfile reports whether an instance is unchanged. Its Config is replaced whenever a file of its snapshot changes.
func hasSameProfile(a, b mta.Setup) bool {
	return a.Config == b.Config && a.Version == b.Version && maps.Equal(a.Mirrors, b.Mirrors)
}

func setupsOf(instances []*mta.Instance) []mta.Setup {
	var setups []mta.Setup
	for _, instance := range instances {
		setups = append(setups, instance.Setup)
	}
	return setups
}

// readListFiles returns the small public files that postfix.ListParameters name, by path.
func readListFiles(config *conf.Config) map[string]string {
	files := map[string]string{}
	for _, parameter := range postfix.ListParameters() {
		for _, pattern := range maincf.ParseMatchList(config.Value(parameter)) {
			if !pattern.IsFile() {
				continue
			}
			text, err := mta.ReadPublicRecipients(pattern.Text)
			if err == nil && len(text) <= maxProfileFile {
				files[pattern.Text] = string(text)
			}
		}
	}
	return files
}

// hostParameters say where an instance lives, and not what it does.
var hostParameters = []string{"myhostname", "config_directory", "queue_directory", "data_directory", "daemon_directory",
	"proxy_interfaces", "proxy_read_maps", "proxy_write_maps", "multi_instance_directories"}

// settings returns what decides how the instance treats mail, by the names that postconf(1) has for its parts. The name, the addresses and
// the directories of the host are replaced by placeholders, so that equal relays have equal settings.
func (p instanceProfile) settings(config *conf.Config) map[string]string {
	settings := map[string]string{}
	for name, value := range p.Parameters {
		if !slices.Contains(hostParameters, name) {
			settings[name] = p.withoutHost(value)
		}
	}
	for _, service := range p.Services {
		name := p.withoutHost(service.Name) + "/" + service.Type
		settings[name] = service.Command
		for parameter, value := range service.Overrides {
			if !slices.Contains(hostParameters, parameter) {
				settings[name+"/"+parameter] = p.withoutHost(value)
			}
		}
	}
	for path, text := range p.Files {
		settings[p.withoutHost(path)] = p.withoutHost(strings.Join(strings.Fields(text), " "))
	}
	for prefix, tables := range map[string]map[string]string{"mirror ": p.Mirrors, "alias ": p.Aliases} {
		for name, table := range tables {
			settings[prefix+p.withoutHost(name)] = table
		}
	}

	// The lists of approved tables repeat all other parameters, so only their effect counts.
	var faults []string
	for _, problem := range config.Check(nil) {
		if problem.IsSerious() {
			faults = append(faults, p.withoutHost(problem.Message))
		}
	}
	if len(faults) > 0 {
		settings["faults"] = strings.Join(faults, "; ")
	}
	return settings
}

// withoutHost replaces what only this host has in a value.
func (p instanceProfile) withoutHost(value string) string {
	ownValues := map[string]string{"config_directory": p.Dir}
	for _, parameter := range []string{"queue_directory", "data_directory", "myhostname"} {
		ownValues[parameter] = p.Parameters[parameter]
	}
	words := dict.Words(value)
	for i, word := range words {
		if p.hasOwnAddress(word) {
			words[i] = "$address"
			continue
		}
		for _, parameter := range slices.Sorted(maps.Keys(ownValues)) {
			if own := ownValues[parameter]; own != "" && own != "/etc/postfix" {
				words[i] = strings.ReplaceAll(words[i], own, "$"+parameter)
			}
		}
	}
	return strings.Join(slices.Compact(words), " ")
}

// hasOwnAddress reports whether a word is an address of one of the host's interfaces, or a network of only that address.
func (p instanceProfile) hasOwnAddress(word string) bool {
	bare := strings.NewReplacer("[", "", "]", "").Replace(word)
	bare = strings.TrimSuffix(strings.TrimSuffix(bare, "/32"), "/128")
	addr, err := netip.ParseAddr(bare)
	return err == nil && !addr.IsLoopback() && slices.Contains(p.Interfaces, addr)
}

// fingerprint returns a text that is equal for equal settings.
func fingerprint(settings map[string]string) string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		fmt.Fprintf(&text, "%q=%q\n", name, settings[name])
	}
	return text.String()
}

// isWhole reports whether the profile has all instances of the host, as their files are now.
func (p hostProfile) isWhole() bool {
	return !p.HasMore && p.Failure == ""
}
