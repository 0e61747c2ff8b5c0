package candidate

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/status"
)

// What happens if the candidates of one name have different commands? If one of two has Config.NewCommand, they
// accept each other. Otherwise the one that came later is refused.

const (
	textMax = 300 // bytes of a command in a refusal

	// The record must fit into the smallest max_payload.
	shownMax    = 200 // bytes of a command
	commandsMax = 3
)

const hintNewCommand = "to deploy a new command machine by machine, add --new-command. Otherwise use the same command everywhere, or another name"

func (m *Machine) commandHash() string { return hashOf(m.Command) }

func hashOf(command string) string {
	sum := sha256.Sum256([]byte(command))
	return hex.EncodeToString(sum[:8])
}

// accepts reports whether this candidate may stand beside the writer of a record.
func (m *Machine) accepts(r *Record) bool {
	return r.Command == m.commandHash() || m.NewCommand || r.NewCommand == r.Command
}

// conflicts reports whether only one of this candidate and the sender may stand by.
func (m *Machine) conflicts(h Hello) bool {
	return h.Command != m.commandHash() && !m.NewCommand && !h.NewCommand && !h.Refused
}

func (m *Machine) ownerAccepts() bool {
	return m.view.current(m.now.Boot).Active() && m.accepts(m.view.Record)
}

// heardConflict refuses this candidate if the other one was there first.
func (m *Machine) heardConflict(r rival) {
	switch {
	case r.Leaving:
	case m.refusal != nil:
		m.refusal.answered = true
	case r.Text == "" || m.runs() || !r.Runs && r.born >= m.born:
		m.rivals.withText = true
		m.answerSoon()
	case r.Runs || !m.ownerAccepts():
		m.refuse(fmt.Sprintf("%s has another command on %s: %s. The command here is: %s", m.Name, r.Node, status.OneLine(r.Text), m.Command))
	}
}

// refusal is the state of a refused candidate that stays, because the owner needs its voter.
type refusal struct {
	askedAt  time.Duration // when it last asked whether a candidate with another command is left; 0: it has not
	answered bool
}

func (m *Machine) votes() bool { return m.Votes != nil && m.Votes() }

func (m *Machine) refuse(why string) {
	if !m.votes() {
		m.rivals.withText = true
		m.endWith(End{Reason: GaveUp, Text: why, Hint: hintNewCommand})
		return
	}
	m.refusal, m.rivals.helloAt = &refusal{}, 0
	m.tell(Note{Warning: true, Text: why + ". This process only votes, until no candidate with another command is left", Hint: hintNewCommand})
}

// staysRefused ends a refusal if the owner accepts this command, or if the record is free and no candidate with another
// command answers a Hello. Silence counts only while the store works.
func (m *Machine) staysRefused() bool {
	switch r := m.refusal; {
	case r == nil:
	case m.ownerAccepts():
		m.refusal, m.rivals.helloAt = nil, 0
	case !m.reached(m.view.freeAt()) || m.request.failingSince != 0:
		*r = refusal{}
	case r.askedAt != 0 && !m.reached(r.askedAt+answerMax):
	case r.askedAt <= m.request.backAt || r.answered:
		*r, m.rivals.helloAt, m.request.lookAt = refusal{askedAt: m.now.Boot}, 0, 0
	case !m.request.open:
		m.refusal, m.rivals.helloAt = nil, 0
	}
	return m.refusal != nil
}

// mixed reports whether a known candidate has another command. Only then do commands leave their process: they may contain secrets.
func (m *Machine) mixed() bool {
	own := m.commandHash()
	return slices.ContainsFunc(m.rivals.known, func(r rival) bool { return r.Command != own })
}

// listCommands returns Record.Commands.
func (m *Machine) listCommands() map[string]string {
	if !m.mixed() {
		return nil
	}
	commands := map[string]string{m.commandHash(): shown(m.Command)}
	for _, r := range m.rivals.known {
		if r.Shown != "" && len(commands) < commandsMax {
			commands[r.Command] = shown(r.Shown)
		}
	}
	return commands
}

func shown(command string) string {
	if len(command) <= shownMax {
		return command
	}
	return strings.ToValidUTF8(command[:shownMax-len("…")], "") + "…"
}

// commandText describes the command with this hash, or returns "" if all candidates have the same one.
func (r *Record) commandText(hash string) string {
	switch text := r.Commands[hash]; {
	case !slices.ContainsFunc(r.Standbys, func(s Standby) bool { return s.Command != "" }):
		return ""
	case text == "" || strings.HasSuffix(text, "…"):
		return strings.TrimSpace(fmt.Sprintf("%s (hash %.8s)", text, hash))
	default:
		return text
	}
}
