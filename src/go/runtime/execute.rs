//! Dispatch of the instructions that the interpreter's hot loop does not handle.
use smallvec::SmallVec;

use super::bytes::decode_rune;
use super::foreign::FOREIGN;
use super::goroutine::{Deferred, Waits};
use super::heap::{Closure, Object};
use super::instr::{Instr, NO_REG, Reg, Texts};
use super::interpret::{Flow, Stop};
use super::lock_ops::LockMode;
use super::machine::{Context, ExecResult, Failure, Machine, Registers};
use super::program::Program;
use super::word::{NIL, Word};

/// The largest allowed value of `GOMAXPROCS`.
pub const MAX_PROCESSORS: u32 = 256;

impl Machine {
    /// Returns `true` if the instruction counts as a step: other goroutines could observe it, or it is
    /// nondeterministic.
    pub(super) fn is_visible(&self, program: &Program, regs: &Registers, instr: Instr) -> bool {
        use Instr::*;
        let shared = |it: Reg| self.has_company() && self.is_shared(regs[it]);
        let shared_value = |box_reg: Reg| self.has_company() && self.has_shared_part(program, regs[box_reg]);
        match instr {
            Load { from, .. } | LoadAt { from, .. } | LoadItem { from, .. } => shared(from),
            Clone { from, .. } => shared_value(from),
            Assign { into, from } => shared_value(into) || shared_value(from),
            Store { into, .. } | StoreAt { into, .. } | StoreItem { into, .. } => shared(into),
            CopyItems { into, from, .. } => shared(into) || shared(from),
            Same { a, b, .. } => shared_value(a) || shared_value(b),
            Grow { slice, .. } | StoreLast { slice, .. } | AssignLast { slice, .. } => shared(slice),
            AppendAll { slice, other, .. } => shared(slice) || shared(other),
            MapGet { map, .. }
            | MapSet { map, .. }
            | MapDelete { map, .. }
            | MapClear { map }
            | MapKeys { map, .. }
            | MapLength { map, .. } => shared(map),
            Lock { .. }
            | Unlock { .. }
            | TryLock { .. }
            | ReadLock { .. }
            | ReadUnlock { .. }
            | TryReadLock { .. }
            | WriteLock { .. }
            | WriteUnlock { .. }
            | TryWriteLock { .. }
            | OnceBegin { .. }
            | OnceEnd { .. }
            | Select { .. }
            | Print { .. }
            | Exit { .. } => true,
            Send { .. }
            | Receive { .. }
            | Close { .. }
            | ChannelLength { .. }
            | GroupAdd { .. }
            | GroupWait { .. }
            | Atomic { .. }
            | StopTimer { .. }
            | ResetTimer { .. }
            | Goroutines { .. } => self.has_company(),
            Random { .. } => self.is_draw_visible(program),
            Now { .. } => self.symbols.zone.is_some(),
            Native { op, .. } => self.is_native_visible(program, regs, op),
            _ => false,
        }
    }

    /// Returns `true` if something can happen between two instructions of the running goroutine: a step of
    /// another goroutine or, in model checking, the firing of a timer.
    #[inline]
    pub(super) fn has_company(&self) -> bool {
        self.alive > 1 || self.explores() && !self.timers.set.is_empty()
    }

    /// Executes an instruction that is not in the hot loop.
    pub(super) fn execute(&mut self, cx: Context, regs: &mut Registers, instr: Instr) -> ExecResult<Flow> {
        let me = cx.me;
        match instr {
            Instr::Send { channel, from } => return self.send(cx, regs[channel], regs[from]),
            Instr::Receive { to, ok, channel } => {
                return Ok(self.receive(cx, regs, (to, ok), regs[channel]));
            }
            Instr::Select { to, index } => return self.select(cx, regs, to, index),
            Instr::Close { channel } => self.close(cx, regs[channel])?,
            Instr::Gosched if !self.explores() => return Ok(Flow::Stop(Stop::Yields)),
            Instr::Gosched => {}
            Instr::Lock { mutex } => return self.lock(cx, regs[mutex], LockMode::Mutex),
            Instr::Unlock { mutex } => return self.unlock(cx, regs[mutex], LockMode::Mutex),
            Instr::TryLock { to, mutex } => regs[to] = self.try_lock(cx, regs[mutex], LockMode::Mutex)?,
            Instr::ReadLock { lock } => return self.lock(cx, regs[lock], LockMode::Reader),
            Instr::ReadUnlock { lock } => return self.unlock(cx, regs[lock], LockMode::Reader),
            Instr::TryReadLock { to, lock } => regs[to] = self.try_lock(cx, regs[lock], LockMode::Reader)?,
            Instr::WriteLock { lock } => return self.lock(cx, regs[lock], LockMode::Writer),
            Instr::WriteUnlock { lock } => return self.unlock(cx, regs[lock], LockMode::Writer),
            Instr::TryWriteLock { to, lock } => regs[to] = self.try_lock(cx, regs[lock], LockMode::Writer)?,
            Instr::GroupAdd { group, by } => return self.group_add(cx, regs[group], regs[by]),
            Instr::GroupWait { group } => return self.group_wait(cx, regs[group]),
            Instr::OnceBegin { to, once } => return self.once(cx, regs, (to, regs[once])),
            Instr::OnceEnd { once } => return self.finish_once(cx, regs[once]),
            Instr::Atomic { .. } => self.atomic(cx, regs, instr)?,
            Instr::Sleep { duration } => return Ok(self.sleep(me, regs[duration], Waits::Sleep)),
            Instr::Network { duration } => return Ok(self.sleep(me, regs[duration], Waits::Network)),
            // Work takes no time in model checking, unless the program can notice that.
            Instr::Work { duration } | Instr::Io { duration }
                if self.explores() && cx.program.reads_time() =>
            {
                return Ok(self.sleep(me, regs[duration], Waits::Sleep));
            }
            Instr::Work { duration } | Instr::Io { duration } if self.explores() || regs[duration] <= 0 => {}
            Instr::Work { duration } => return Ok(Flow::Stop(Stop::Works(regs[duration] as u64))),
            Instr::Io { duration } => return Ok(Flow::Stop(Stop::Syscall(regs[duration] as u64))),
            Instr::Print { index } => self.print(cx, regs, index)?,
            Instr::Exit { code } => return Ok(Flow::Stop(Stop::Exits(regs[code] as i32))),
            Instr::Native { op, .. } => return self.execute_native(cx, regs, op),
            Instr::Also { to } => regs[to] = self.also,
            _ => return self.execute_call(cx, regs, instr),
        }
        Ok(Flow::Next)
    }

    /// Executes calls, `go`, `defer`, panics and allocations. Delegates other instructions to
    /// `execute_access`.
    fn execute_call(&mut self, cx: Context, regs: &mut Registers, instr: Instr) -> ExecResult<Flow> {
        let program = cx.program;
        match instr {
            Instr::CallValue { function } => {
                let (function, at) = self.prepare_closure_call(program, regs[function])?;
                return Ok(Flow::Enter(function, at));
            }
            Instr::TailCall { function } => {
                self.handed = regs.0[cx.own..][..program.functions[function as usize].words()].into();
                return Ok(Flow::Replace(function));
            }
            Instr::TailCallValue { function } => {
                let (function, words) = self.bind_arguments(program, regs[function], &regs.0[cx.own..])?;
                self.handed = words;
                return Ok(Flow::Replace(function));
            }
            Instr::RunDeferred => return self.next_deferred(cx),
            Instr::Go { function: FOREIGN } => return self.go_foreign(cx),
            Instr::Go { function } => {
                let words = program.functions[function as usize].words();
                return self.go(cx, function, &regs.0[cx.own..][..words]);
            }
            Instr::GoValue { function } if regs[function] == NIL => {
                return Err(self.fail(Failure::Fatal("go of nil func value".into())));
            }
            Instr::GoValue { function } => {
                let (function, words) = self.bind_arguments(program, regs[function], &regs.0[cx.own..])?;
                return self.go(cx, function, &words);
            }
            Instr::Defer { function } => {
                let words = program.functions[function as usize].words();
                self.defer(cx, function, regs.0[cx.own..][..words].into());
            }
            Instr::DeferValue { function } if regs[function] == NIL => {
                self.defer(cx, Deferred::NIL_FUNCTION, SmallVec::new());
            }
            Instr::DeferValue { function } => {
                let (function, words) = self.bind_arguments(program, regs[function], &regs.0[cx.own..])?;
                self.defer(cx, function, words);
            }
            Instr::Closure { to, function } => {
                let captures = usize::from(program.functions[function as usize].captures);
                let captured = regs.0[cx.own..cx.own + captures].into();
                regs[to] = self.heap.add(Object::Closure(Closure { function, captured }));
            }
            Instr::Panic { value } => return Err(self.raise(regs[value])),
            Instr::Recover { to: NO_REG } => {}
            Instr::Recover { to } => regs[to] = self.recover(cx),
            Instr::Goexit => return Err(self.fail(Failure::Goexit)),
            Instr::New { to, site } => regs[to] = self.make(program, site),
            _ => return self.execute_access(cx, regs, instr),
        }
        Ok(Flow::Next)
    }

    /// Executes accesses to fields, elements, structs and arrays. Delegates other instructions to
    /// `execute_container`.
    fn execute_access(&mut self, cx: Context, regs: &mut Registers, instr: Instr) -> ExecResult<Flow> {
        match instr {
            Instr::Inner { to, from, place } => regs[to] = self.inner(regs[from], place.into())?,
            Instr::Point { to, from, place } => regs[to] = self.point(regs[from], place.into())?,
            Instr::LoadAt { to, from, index } => {
                let at = self.element(regs[from], regs[index])?;
                regs[to] = self.load(cx, regs[from], at)?;
            }
            Instr::StoreAt { into, index, from } => {
                let at = self.element(regs[into], regs[index])?;
                self.store(cx, regs[into], at, regs[from])?;
            }
            Instr::InnerAt { to, from, index } => {
                let at = self.element(regs[from], regs[index])?;
                regs[to] = self.inner(regs[from], at)?;
            }
            Instr::PointAt { to, from, index } => {
                regs[to] = regs[from] + self.element(regs[from], regs[index])? as Word
            }
            Instr::LoadItem { to, from, index } => {
                let at = self.item(regs[from], regs[index])?;
                regs[to] = self.load(cx, at, 0)?;
            }
            Instr::StoreItem { into, index, from } => {
                let at = self.item(regs[into], regs[index])?;
                self.store(cx, at, 0, regs[from])?;
            }
            Instr::InnerItem { to, from, index } => {
                let at = self.item(regs[from], regs[index])?;
                regs[to] = self.inner(at, 0)?;
            }
            Instr::PointItem { to, from, index } => regs[to] = self.item(regs[from], regs[index])?,
            Instr::Clone { to, from } => regs[to] = self.copy(cx, regs[from])?,
            Instr::Assign { into, from } => self.assign(cx, regs[into], regs[from])?,
            _ => return self.execute_container(cx, regs, instr),
        }
        Ok(Flow::Next)
    }

    /// Executes operations on slices, maps and interfaces, and the creation and sizes of channels. Delegates
    /// other instructions to `execute_runtime`.
    fn execute_container(&mut self, cx: Context, regs: &mut Registers, instr: Instr) -> ExecResult<Flow> {
        let program = cx.program;
        match instr {
            Instr::Same { to, a, b } => regs[to] = self.same_boxes(cx, regs[a], regs[b])?.into(),
            Instr::MakeSlice { to, site } => regs[to] = self.make_slice(cx, regs, site)?,
            Instr::SliceOf { to, from } => regs[to] = self.part(cx, regs, regs[from], true)?,
            Instr::Reslice { to, from } => regs[to] = self.part(cx, regs, regs[from], false)?,
            Instr::Length { to, of } => regs[to] = self.slice(regs[of]).length.into(),
            Instr::Capacity { to, of } => regs[to] = self.slice(regs[of]).capacity.into(),
            Instr::Grow { to, slice, growth } => {
                regs[to] = self.grow(cx, regs[slice], program.growths[usize::from(growth)])?;
            }
            Instr::StoreLast { slice, back, from } => {
                let slice = self.slice(regs[slice]);
                self.store(cx, slice.array, (slice.length - u32::from(back)) as usize, regs[from])?;
            }
            Instr::AssignLast { slice, back, from } => {
                let slice = self.slice(regs[slice]);
                let into = self.inner(slice.array, (slice.length - u32::from(back)) as usize)?;
                self.assign(cx, into, regs[from])?;
            }
            Instr::AppendAll { to, slice, other } => {
                regs[to] = self.append_all(cx, regs[slice], regs[other])?
            }
            Instr::CopyItems { to, into, from } => regs[to] = self.copy_items(cx, regs[into], regs[from])?,
            Instr::MakeMap { to, site } => regs[to] = self.make_map(program, site),
            Instr::MapGet { to, map, key } => {
                let found = self.map_get(cx, regs[map], regs[key])?;
                self.also = found.is_some().into();
                regs[to] = found.unwrap_or(NIL);
            }
            Instr::MapSet { map, key, from } => self.map_set(cx, regs[map], regs[key], Some(regs[from]))?,
            Instr::MapDelete { map, key } => self.map_set(cx, regs[map], regs[key], None)?,
            Instr::MapClear { map } => self.map_clear(cx, regs[map]),
            Instr::NextKey { to, keys, index } => {
                let at = self.item(regs[keys], regs[index])?;
                regs[to] = self.inner(at, 0)?;
            }
            Instr::MapKeys { to, map } => regs[to] = self.map_keys(cx, regs[map]),
            Instr::MapLength { to, map } => regs[to] = self.map_length(cx, regs[map]),
            Instr::MakeChannel { to, capacity, site } => {
                regs[to] = self.make_channel(program, site.into(), regs[capacity])?;
            }
            Instr::ChannelLength { to, channel } => regs[to] = self.channel_sizes(regs[channel]).0,
            Instr::ChannelCapacity { to, channel } => regs[to] = self.channel_sizes(regs[channel]).1,
            Instr::Any { .. }
            | Instr::Is { .. }
            | Instr::Method { .. }
            | Instr::Implements { .. }
            | Instr::AssertionFailed { .. }
            | Instr::SameAny { .. } => self.execute_interface(cx, regs, instr)?,
            _ => self.execute_runtime(cx, regs, instr)?,
        }
        Ok(Flow::Next)
    }

    /// Executes timer operations, random numbers and runtime queries. Delegates other instructions to
    /// `execute_string`.
    fn execute_runtime(&mut self, cx: Context, regs: &mut Registers, instr: Instr) -> ExecResult {
        match instr {
            Instr::SetTimer { timer, duration, every } => {
                self.set_timer(cx, regs[timer], regs[duration], every)?
            }
            Instr::AfterCall { timer, duration, function } => {
                self.call_after(cx, regs[timer], regs[duration], regs[function])?;
            }
            Instr::StopTimer { to, timer } => regs[to] = self.stop_timer(regs[timer])?.into(),
            Instr::ResetTimer { to, timer, duration } => {
                regs[to] = self.reset_timer(cx, regs[timer], regs[duration])?.into();
            }
            Instr::Now { to } => regs[to] = self.read_clock(),
            Instr::Goroutines { to } => regs[to] = self.alive.into(),
            Instr::Processors { to, count } => {
                let before = self.processors.into();
                if regs[count] > 0 {
                    self.processors = regs[count].min(MAX_PROCESSORS.into()) as u32;
                }
                regs[to] = before;
            }
            Instr::Random { to, below } if regs[below] > 0 && !cx.program.is_foreign() => {
                regs[to] = self.draw((0, regs[below] - 1));
            }
            Instr::Random { to, below } if regs[below] > 0 => {
                regs[to] = self.choose(regs[below] as u64) as Word
            }
            Instr::Random { .. } => return Err(self.library_panic("invalid argument to Intn")),
            _ => self.execute_string(cx, regs, instr)?,
        }
        Ok(())
    }

    /// Executes operations on strings and errors.
    fn execute_string(&mut self, cx: Context, regs: &mut Registers, instr: Instr) -> ExecResult {
        let program = cx.program;
        match instr {
            Instr::Join { to, a, b } if regs[a] == NIL || regs[b] == NIL => regs[to] = regs[a] | regs[b],
            Instr::Join { to, a, b } => {
                let bytes = self.text(program, regs[a]).len() + self.text(program, regs[b]).len();
                self.check_allocation(bytes as u64 / 8)?;
                let joined = [self.text(program, regs[a]), self.text(program, regs[b])].concat();
                regs[to] = self.new_text(joined);
            }
            Instr::Texts { op, to, a, b } => {
                let (a, b) = (self.text(program, regs[a]), self.text(program, regs[b]));
                regs[to] = Word::from(match op {
                    Texts::Equal => a == b,
                    Texts::Differ => a != b,
                    Texts::Less => a < b,
                    Texts::LessOrEqual => a <= b,
                });
                self.heap.spend(a.len().min(b.len()) / 64);
            }
            Instr::TextLength { to, from } => regs[to] = self.text(program, regs[from]).len() as Word,
            Instr::ByteAt { to, text, index } => regs[to] = self.byte_at(cx, regs[text], regs[index])?,
            Instr::TextPart { to, text } => regs[to] = self.text_part(cx, regs, regs[text])?,
            Instr::Character { to, text, at } => {
                let rest = self.text(program, regs[text]).get(regs[at] as usize..).unwrap_or_default();
                let (rune, length) = decode_rune(rest);
                self.also = regs[at] + length as Word;
                regs[to] = u32::from(rune).into();
            }
            Instr::ByteString { to, index } => {
                regs[to] = self.new_text(&program.byte_strings[index as usize][..])
            }
            other => self.execute_retired(cx, regs, other)?,
        }
        Ok(())
    }
}
