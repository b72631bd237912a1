// Batches and caps the output of a kernel, which JupyterLab cannot show as fast as a loop makes it. The build puts this
// before `lab_extension.js`.

/** The weights of the start and of the end that are kept of a long output. A line weighs 1. */
const HEAD_WEIGHT = 2000,
  TAIL_WEIGHT = 200;
/** The weight of an output without its contents. Each `display`, and each change between stdout and stderr, makes one. */
const OUTPUT_WEIGHT = 10;
/** The characters that weigh as much as a line: of text, and of pictures and other rich output. */
const LINE_LENGTH = 200,
  RICH_LENGTH = 20_000;
const ROWS = new RegExp(`[^\\n]{1,${LINE_LENGTH}}\\n?|\\n`, "gu");
/** The time for which output is collected, and that between two previews of its end, in milliseconds. */
const BATCH_MS = 50,
  PREVIEW_MS = 1000;
const PREVIEW_ROWS = 10;

const typeOf = (message) => message.header.msg_type;
const isOutput = (message) => ["stream", "display_data"].includes(typeOf(message));
const displayIdOf = (message) => message.content.transient?.display_id;

/** Returns a message of another type and content that belongs to the same request. */
function siblingOf(message, msg_type, content) {
  return { ...message, header: { ...message.header, msg_type }, content };
}

/** Returns the messages without the outputs that a later one clears or updates. */
function withoutReplaced(messages) {
  const updated = new Set();
  let hasOutput = false,
    isCleared = false;
  const isVisible = (message) => {
    if (typeOf(message) === "update_display_data")
      return !updated.has(displayIdOf(message)) && updated.add(displayIdOf(message));
    if (isCleared) return false;
    if (isOutput(message)) hasOutput = true;
    else isCleared = hasOutput || !message.content.wait;
    return true;
  };
  return messages.toReversed().filter(isVisible).reverse();
}

/** Returns the messages with each run of writes to one stream as one message. */
function joinStreams(messages) {
  const joined = [];
  for (const message of messages) {
    const last = joined.at(-1);
    if (typeOf(message) === "stream" && last?.content.name === message.content.name)
      last.content.text += message.content.text;
    else joined.push({ ...message, content: { ...message.content } });
  }
  return joined;
}

/** Splits an output into the parts that are kept or omitted whole. Each is a message with its weight. */
function partsOf(message) {
  const { name, text, data } = message.content;
  if (typeOf(message) !== "stream") {
    const length = Object.keys(data).join() === "text/plain" ? LINE_LENGTH : RICH_LENGTH;
    return [{ message, weight: JSON.stringify(data).length / length }];
  }
  const part = (row, weight) => ({ message: { ...message, content: { name, text: row } }, weight });
  const rows = (some) =>
    (some.match(ROWS) ?? []).map((row) => part(row, row.endsWith("\n") ? 1 : row.length / LINE_LENGTH));
  // The middle of a huge text cannot be kept, and splitting it would block the page.
  const [start, end] = [(HEAD_WEIGHT + 1) * LINE_LENGTH, text.length - (TAIL_WEIGHT + 1) * LINE_LENGTH];
  if (start >= end) return rows(text);
  return [...rows(text.slice(0, start)), part(text.slice(start, end), Infinity), ...rows(text.slice(end))];
}

/** The end of an output whose start has been shown, and the amounts that were omitted between them. */
class Tail {
  parts = [];
  weight = 0;
  omitted = { line: 0, character: 0, "other output": 0 };

  add(part) {
    if (part.weight === Infinity) return this.omit(part.message);
    this.parts.push(part);
    this.weight += part.weight;
    while (this.weight - this.parts[0].weight >= TAIL_WEIGHT) {
      const oldest = this.parts.shift();
      this.weight -= oldest.weight;
      this.omit(oldest.message);
    }
  }

  omit({ content: { text } }) {
    if (text === undefined) return void this.omitted["other output"]++;
    this.omitted.character += text.length;
    for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) this.omitted.line++;
  }

  /** Returns the line that counts the omitted output, or an empty text if there is none. */
  note() {
    const amounts = Object.entries(this.omitted)
      .filter(([, count]) => count)
      .map(([unit, count]) => `${count.toLocaleString("en")} ${unit}${count > 1 ? "s" : ""}`);
    return amounts.length ? `[Omitted here: ${amounts.join(", ")}]\n` : "";
  }

  /** Returns the last rows as text, without what a progress bar has overwritten. */
  preview() {
    const texts = this.parts.map(({ message: { content } }) => content.text ?? `${content.data["text/plain"] ?? ""}\n`);
    const lines = texts.join("").trimEnd().split("\n").slice(-PREVIEW_ROWS);
    return lines.map((line) => line.split("\r").findLast(Boolean)?.slice(-LINE_LENGTH)).join("\n");
  }
}

/** Stands between a kernel and JupyterLab. It passes the start of a cell's output on, and holds its end until it is known. */
class OutputLimiter {
  batch = [];
  room = HEAD_WEIGHT;
  tail = null;
  /** The name of the last output, if that was a stream. */
  stream;
  /** The message that shows the end so far, if there is one. */
  preview = null;
  /** Whether an Output widget takes the output. It cannot update a preview. */
  isRedirected = false;

  constructor(send) {
    this.send = send;
  }

  /** Takes the kernel's next message, of any type. */
  add(message) {
    if (isOutput(message) || ["clear_output", "update_display_data"].includes(typeOf(message))) {
      if (this.batch.push(message) === 1) this.batchTimer = setTimeout(() => this.flush(), BATCH_MS);
      return;
    }
    this.flush();
    const redirection = message.content.data?.state?.msg_id;
    if (redirection !== undefined) this.isRedirected = Boolean(redirection);
    // A widget's update, such as that of a progress bar, does not end the output.
    if (!typeOf(message).startsWith("comm_") || redirection !== undefined) this.finish();
    this.send(message);
  }

  flush() {
    clearTimeout(this.batchTimer);
    for (const message of joinStreams(withoutReplaced(this.batch.splice(0)))) {
      if (isOutput(message)) this.limit(message);
      else {
        if (typeOf(message) === "clear_output") this.finish();
        else this.updateHeld(message);
        this.send(message);
      }
    }
  }

  limit(message) {
    const [parts, shown, { name }] = [partsOf(message), [], message.content];
    if (!parts.length) return;
    const isNew = !name || name !== this.stream;
    if (isNew) parts[0].weight += OUTPUT_WEIGHT;
    this.stream = name;
    for (const part of parts) {
      if (this.room <= 0 || part.weight === Infinity) this.hold(part);
      else {
        shown.push(part.message);
        // A progress bar overwrites its line, which takes no room.
        if (isNew || !/\r[^\n]*$/.test(part.message.content.text)) this.room -= part.weight;
      }
    }
    joinStreams(shown).forEach(this.send);
  }

  hold(part) {
    this.room = 0;
    (this.tail ??= new Tail()).add(part);
    if (!this.isRedirected) this.previewTimer ??= setTimeout(() => this.showEnd(), PREVIEW_MS);
  }

  updateHeld(update) {
    for (const { message } of this.tail?.parts ?? [])
      if (displayIdOf(message) === displayIdOf(update)) message.content = update.content;
  }

  /** Shows the end so far, so that a long cell still shows its progress. */
  showEnd() {
    this.previewTimer = null;
    this.setPreview(`[The output is long. Its end so far:]\n${this.tail.preview()}`);
  }

  setPreview(text) {
    const type = this.preview ? "update_display_data" : "display_data";
    this.preview ??= this.tail.parts[0].message;
    const transient = { display_id: this.preview.header.msg_id };
    this.send(siblingOf(this.preview, type, { data: { "text/plain": text }, metadata: {}, transient }));
  }

  /** Shows the count of the omitted output and the held end. Later output has the whole room again. */
  finish() {
    clearTimeout(this.previewTimer);
    if (this.tail) {
      const [note, messages] = [this.tail.note(), this.tail.parts.map((part) => part.message)];
      if (this.preview) this.setPreview(note);
      else if (note) this.send(siblingOf(messages[0], "display_data", { data: { "text/plain": note }, metadata: {} }));
      joinStreams(messages).forEach(this.send);
    }
    Object.assign(this, { room: HEAD_WEIGHT, tail: null, preview: null, previewTimer: null });
  }
}
