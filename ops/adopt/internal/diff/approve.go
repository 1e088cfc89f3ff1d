package diff

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
)

// proxymap(8) opens only the tables that proxy_read_maps or proxy_write_maps approve. Their defaults refer to most parameters that
// name tables, so a new raft table usually needs no edit. This file adds the lasting approvals for the other cases, and the temporary
// ones that package observe describes.

// addApprovals adds the edits that approve those of the given tables which proxymap(8) would deny after the change.
func (c *Change) addApprovals(ctx context.Context, observed *observe.Settings, needed observe.Approvals, config StepsConfig) error {
	services := observed.ProxymapServices()
	for i, param := range observe.ApprovalParams() {
		if len(needed[param]) == 0 {
			continue
		}
		overrides := slices.Concat(c.mainCFOverrides(observed), observed.Overrides(services[i]))
		mayRead, mayWrite, err := config.Approved(ctx, overrides)
		if err != nil {
			return err
		}
		isApproved := mayRead
		if param == "proxy_write_maps" {
			isApproved = mayWrite
		}

		var missing []string
		for _, table := range slices.Sorted(slices.Values(needed[param])) {
			if !isApproved(dict.TrimProxy(table)) {
				missing = append(missing, table)
			}
		}
		place := cmp.Or(observed.ByName[services[i]+"/unix/"+param], observed.ByName[param])
		if len(missing) == 0 || place == nil {
			continue
		}
		// The approval must be in effect before its tables are used.
		value := strings.TrimSpace(place.Raw + " " + strings.Join(missing, " "))
		c.Tables = slices.Insert(c.Tables, 0, setParameter(place, value))
		c.undo = append(c.undo, setParameter(place, place.Raw))
	}
	return nil
}

// mainCFOverrides returns the options (name=value) with which postconf(1) sees main.cf as it is after the change.
func (c *Change) mainCFOverrides(observed *observe.Settings) []string {
	var overrides []string
	for param := range observed.TemporaryApprovals {
		overrides = append(overrides, observe.TemporaryParam(param)+"=")
	}
	for _, e := range c.Tables {
		place := observed.Place(e.Target)
		if place.Service == "" && !slices.Contains(observe.ApprovalParams(), place.Param) {
			overrides = append(overrides, e.Target+"="+e.Value)
		}
	}
	return overrides
}

// cleanUpEdits returns the edits that remove the temporary approvals of an unfinished migration.
func cleanUpEdits(observed *observe.Settings) []Edit {
	var edits []Edit
	for _, place := range observed.WithoutApprovals {
		edits = append(edits, setParameter(place, place.Raw))
	}
	return edits
}

// temporaryApprovalEdits returns the edits that add temporary approvals to a draft: in main.cf, and in each service of proxymap(8)
// that overrides its list.
func (d *draft) temporaryApprovalEdits(observed *observe.Settings, temporary observe.Approvals) []Edit {
	var edits []Edit
	for _, param := range slices.Sorted(maps.Keys(temporary)) {
		reference := "$" + observe.TemporaryParam(param)
		value, isSet := d.main.Value(param)
		if !isSet {
			value = observed.Place(param).Default
		}
		edits = append(edits,
			setParameter(observed.Place(param), value+" "+reference),
			setParameter(observe.NewPlace(observe.TemporaryParam(param), ""), strings.Join(temporary[param], " ")))

		for _, name := range observed.ProxymapServices() {
			front, _ := observed.Service(name + "/unix")
			stock := cmp.Or(front.Option("--passthrough"), name+stockSuffix)
			for _, service := range []string{name + "/unix", stock + "/unix"} {
				if value, isSet := d.master.Override(service, param); isSet {
					edits = append(edits, setParameter(observed.Place(service+"/"+param), value+","+reference))
				}
			}
		}
	}
	return edits
}
