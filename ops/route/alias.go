package route

// This file looks up a single alias, for callers that need its recipients without a trace of the whole message.

// Alias returns the recipients that the tables in a parameter, virtual_alias_maps or alias_maps, give for an address or a local name.
// They are not expanded further, and are empty if there is no entry. known is false if a table cannot be read, or if the entry is hidden.
func (tracer Tracer) Alias(parameter, address string) (recipients string, known bool) {
	t := beginTableTrace(tracer)
	defer t.end()
	maps := addressMaps{
		parameter:   parameter,
		matchFormat: virtualAliasMaps.matchFormat,
	}
	entry, err := t.daemon(tracer.Config.Master().Rewrite()).finder.findVisible(maps, address)
	if err != nil || t.recorder.aborted() {
		return "", false
	}
	return mappedList(address, entry), true
}
