package fault

import "strings"

// Nodes up to version 0.4.0 send only a text. This is the one place that finds a cause in a sentence. The words are those of
// these versions, and must not follow a change of today's messages.

// OfNode returns why a node can't run an app.
func OfNode(sent Fault, text string) Fault {
	switch {
	case sent != "" || text == "":
		return sent
	case strings.HasPrefix(text, "a start would fail: "):
		return Untried
	case strings.HasPrefix(text, "crash loop: "):
		return CrashLoop
	case text == "the nodes have not looked at the app's data yet":
		return DataUnchecked
	case strings.Contains(text, "can't write a stamp into"):
		return Unwritable
	case strings.Contains(text, "The current data was last on"):
		return WrongData
	}
	return OfCleanup(sent, text)
}

// OfApp returns why an app runs nowhere.
func OfApp(sent Fault, text string) Fault {
	switch {
	case sent != "" || text == "":
		return sent
	case strings.Contains(text, " starts nowhere (on_failure: block): "):
		return CleanupBlocks
	case strings.Contains(text, " starts nowhere, because its disk may still be mounted: "):
		return UnmountBlocks
	case strings.HasPrefix(text, "waits for its data. On "):
		return NoData
	case strings.HasPrefix(text, "waits until its local copy on "):
		return LocalCopy
	case strings.HasPrefix(text, "waits for an unmount on "):
		return ForeignMount
	}
	return OfCleanup(sent, text)
}

// OfCleanup returns why a cleanup has failed.
func OfCleanup(sent Fault, text string) Fault {
	switch {
	case sent != "" || text == "":
		return sent
	case strings.Contains(text, "can't unmount /"), strings.Contains(text, "the unmount of a disk hangs"):
		return Unmount
	}
	return Other
}

// OfWait returns what a node waits for.
func OfWait(sent Fault, text string) Fault {
	switch {
	case sent != "" || text == "":
		return sent
	case strings.HasPrefix(text, "the store"):
		return NoStore
	}
	return Other
}

// KindOfRefusal returns the kind of a refusal that came without one. Its text has the form "kind: details".
func KindOfRefusal(text string) string {
	kind, _, _ := strings.Cut(text, ":")
	return kind
}
