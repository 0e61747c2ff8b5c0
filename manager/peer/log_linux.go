package peer

// The node's log reaches the program's logger through a pipe of its own, so a logger that blocks delays no cancelation.

import (
	"context"
	"encoding/gob"
	"io"
	"log/slog"
	"slices"
	"time"
)

type logLine struct {
	Time    time.Time
	Level   slog.Level
	Message string
	Attrs   []logAttr
}

type logAttr struct {
	Key      string
	Value    any           // a bool, a number or a string; nil: see Duration
	Duration time.Duration // gob would need a registration for it, which holds for the whole program
}

// logSender is the slog.Handler of the node.
type logSender struct {
	to    *gob.Encoder
	level slog.Leveler
	attrs []logAttr
}

func attrOf(a slog.Attr) logAttr {
	switch v := a.Value.Resolve(); v.Kind() {
	case slog.KindDuration:
		return logAttr{Key: a.Key, Duration: v.Duration()}
	case slog.KindBool, slog.KindInt64, slog.KindUint64, slog.KindFloat64:
		return logAttr{Key: a.Key, Value: v.Any()}
	default:
		return logAttr{Key: a.Key, Value: v.String()}
	}
}

func (h logSender) Enabled(_ context.Context, l slog.Level) bool { return l >= h.level.Level() }

func (h logSender) Handle(_ context.Context, r slog.Record) error {
	line := logLine{Time: r.Time, Level: r.Level, Message: r.Message, Attrs: slices.Clone(h.attrs)}
	for a := range r.Attrs {
		line.Attrs = append(line.Attrs, attrOf(a))
	}
	return h.to.Encode(line)
}

func (h logSender) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.attrs = slices.Clone(h.attrs)
	for _, a := range attrs {
		h.attrs = append(h.attrs, attrOf(a))
	}
	return h
}

// WithGroup keeps the keys as they are: a node makes no groups.
func (h logSender) WithGroup(string) slog.Handler { return h }

// copyLog returns when the node has ended.
func copyLog(to *slog.Logger, from io.Reader) {
	for lines := gob.NewDecoder(from); ; {
		var line logLine
		if lines.Decode(&line) != nil {
			return
		}
		r := slog.NewRecord(line.Time, line.Level, line.Message, 0)
		for _, a := range line.Attrs {
			if a.Value == nil {
				r.AddAttrs(slog.Duration(a.Key, a.Duration))
			} else {
				r.AddAttrs(slog.Any(a.Key, a.Value))
			}
		}
		if ctx := context.Background(); to.Enabled(ctx, r.Level) {
			_ = to.Handler().Handle(ctx, r) // like slog.Logger
		}
	}
}

func lowestLevel(log *slog.Logger) slog.Level {
	if log.Enabled(context.Background(), slog.LevelDebug) {
		return slog.LevelDebug
	}
	return slog.LevelInfo
}
