//! Every public path of the crate `distlab` at 7ca00897, as listed by rustdoc. The file must keep compiling.
#![allow(unused_imports)]

use distlab::check::causality::{
    BUDGET_BYTES as _, Causality as _, Columns as _, Cut as _, Delivery as _, Error as _, Gap as _,
    Layout as _, NONE as _,
};
use distlab::check::consistency::budget::Budget as _;
use distlab::check::consistency::causal::check as _;
use distlab::check::consistency::error::Error as _;
use distlab::check::consistency::eventual::check as _;
use distlab::check::consistency::history::formats::edn::{
    DEEPEST as _, Form as _, Reader as _, What as _, read as _,
};
use distlab::check::consistency::history::formats::jepsen::{
    Log as _, Reading as _, Unfinished as _, read as _,
};
use distlab::check::consistency::history::formats::notation::read as _;
use distlab::check::consistency::history::formats::{
    Fault as _, Timed as _, Times as _, Unreadable as _, rank as _,
};
use distlab::check::consistency::history::number::{
    as_whole as _, digits as _, float as _, number as _, whole as _, words as _,
};
use distlab::check::consistency::history::{
    Access as _, Accesses as _, Builder as _, History as _, Kind as _, Kinds as _, Malformed as _,
    NEVER as _, NULL as _, Names as _, Table as _,
};
use distlab::check::consistency::judge::{
    Judgement as _, Objects as _, judge as _, judge_and_shrink as _, ladder as _,
};
use distlab::check::consistency::linearizable::{by_intervals as _, check as _, check_machine as _};
use distlab::check::consistency::model::Model as _;
use distlab::check::consistency::release::check as _;
use distlab::check::consistency::sequential::{
    check as _, check_machine as _, in_real_time as _, machine_in_real_time as _,
};
use distlab::check::consistency::sessions::check as _;
use distlab::check::consistency::shrink::{Counterexample as _, Fails as _, smallest as _};
use distlab::check::consistency::siblings::{Stale as _, check as _, stale as _};
use distlab::check::consistency::spec::{Bank as _, Broken as _, Machine as _, Spec as _, StateMachine as _};
use distlab::check::consistency::transactions::anomaly::{friendly as _, name as _};
use distlab::check::consistency::transactions::cycles::{
    Forbidden as _, path as _, shortest as _, worst as _,
};
use distlab::check::consistency::transactions::graph::{
    Components as _, Dependencies as _, Dependency as _, Graph as _, Layout as _, Link as _, Links as _,
    Part as _,
};
use distlab::check::consistency::transactions::isolation::{Isolation as _, keeps_sessions as _};
use distlab::check::consistency::transactions::lists::{check as _, check_with_versions as _};
use distlab::check::consistency::transactions::realtime::add_real_time as _;
use distlab::check::consistency::transactions::registers::check as _;
use distlab::check::consistency::transactions::{
    Committed as _, Exhausted as _, Meter as _, check as _, check_with_versions as _,
};
use distlab::check::consistency::verdict::{Edge as _, Flaw as _, Verdict as _, Witness as _};
use distlab::check::consistency::views::check as _;
use distlab::check::consistency::{
    Budget as _, Edge as _, Error as _, Flaw as _, History as _, Machine as _, Model as _, Spec as _,
    Verdict as _, Witness as _,
};
use distlab::check::explore::specs::alternating_bit::{
    Action as _, AlternatingBit as _, Flaw as _, State as _,
};
use distlab::check::explore::specs::chang_roberts::{Action as _, ChangRoberts as _, Flaw as _, State as _};
use distlab::check::explore::specs::ewd840::{Action as _, Ewd840 as _, Flaw as _, State as _};
use distlab::check::explore::specs::named::{Named as _, Published as _, Visitor as _, published as _};
use distlab::check::explore::specs::paxos::{Delivery as _, Flaw as _, Kind as _, Paxos as _, State as _};
use distlab::check::explore::specs::peterson::{Flaw as _, Peterson as _, State as _, Step as _};
use distlab::check::explore::specs::philosophers::{Flaw as _, Philosophers as _, State as _, Step as _};
use distlab::check::explore::specs::pings::{Pings as _, State as _, Step as _};
use distlab::check::explore::specs::primary_backup::{
    Action as _, Arbiter as _, PrimaryBackup as _, State as _,
};
use distlab::check::explore::specs::two_phase::{Action as _, Flaw as _, MOST as _, TwoPhase as _};
use distlab::check::explore::specs::{
    AlternatingBit as _, Any as _, ChangRoberts as _, Ewd840 as _, Named as _, Paxos as _, Peterson as _,
    Philosophers as _, Pings as _, PrimaryBackup as _, Published as _, Spec as _, TwoPhase as _,
    Visitor as _, published as _,
};
use distlab::check::explore::world::{
    Action as _, Asked as _, Budget as _, Clocks as _, Failure as _, Judge as _, Messages as _, Replay as _,
    Setup as _, Starts as _, State as _, Step as _, Stuck as _, Timing as _, View as _, Worlds as _,
};
use distlab::check::explore::{
    Claim as _, Counterexample as _, Failed as _, Graph as _, Level as _, Limits as _, Model as _,
    Options as _, Outcome as _, Progress as _, Property as _, Report as _, Stopped as _, Strategy as _,
    explore as _,
};
use distlab::check::plans::{
    Amid as _, Broken as _, Effort as _, Ordeal as _, Plan as _, Smallest as _, Strike as _, Terms as _,
    ends as _, smallest as _, strikes as _,
};
use distlab::machines::answered::{Answered as _, Memory as _, Once as _, Session as _};
use distlab::machines::arrivals::{Arrivals as _, WIDEST as _};
use distlab::machines::ascending::Ascending as _;
use distlab::machines::clocks::{
    Discipline as _, Entries as _, Error as _, Exchange as _, Hybrid as _, Interval as _, Lamport as _,
    Progress as _, Relation as _, RoundTrips as _, Rule as _, Software as _, Vector as _, marzullo as _,
    possible_relations as _, truechimers as _, within_bound as _,
};
use distlab::machines::commitment::{
    Answers as _, Collecting as _, Decision as _, Key as _, Ledger as _, Locks as _, Op as _, Open as _,
    Part as _, Participants as _, Record as _, Settled as _, Staged as _, Txn as _, Values as _, Write as _,
    compose as _, describe as _, stage as _,
};
use distlab::machines::configuration::{Configuration as _, Flag as _, Member as _, Register as _};
use distlab::machines::content::{Content as _, Keeper as _, MOST as _, NAME as _};
use distlab::machines::graph::Digraph as _;
use distlab::machines::hashing::merkle::build::{Builder as _, Pairs as _};
use distlab::machines::hashing::merkle::compare::{
    Compared as _, Content as _, Diff as _, Message as _, Scan as _,
};
use distlab::machines::hashing::merkle::key::{Form as _, Key as _, Value as _};
use distlab::machines::hashing::merkle::proof::Proof as _;
use distlab::machines::hashing::merkle::scheme::{
    Encoding as _, Hash as _, PairHash as _, Scheme as _, WIDEST as _,
};
use distlab::machines::hashing::merkle::shape::{DEEPEST as _, Order as _, Shape as _, position as _};
use distlab::machines::hashing::merkle::tree::Tree as _;
use distlab::machines::hashing::merkle::{
    Builder as _, Content as _, Diff as _, Encoding as _, Error as _, Form as _, Hash as _, Key as _,
    Message as _, Order as _, Pairs as _, Proof as _, Scheme as _, Shape as _, Tree as _, Value as _,
};
use distlab::machines::hashing::ring::alphabet::Alphabet as _;
use distlab::machines::hashing::ring::bounded::BoundedRing as _;
use distlab::machines::hashing::ring::hash::{
    Blake3 as _, Function as _, Hash as _, Identity as _, Ketama as _, Of as _, OneAtATime as _, Word as _,
    Xxh3 as _, Xxh64 as _, ketama_points as _, xxh3_of_8 as _,
};
use distlab::machines::hashing::ring::hashring::{HashRing as _, Range as _, Settings as _, Walk as _};
use distlab::machines::hashing::ring::keys::{BLOCK as _, Hashing as _, Key as _, Keys as _};
use distlab::machines::hashing::ring::listed::{Jump as _, Modulo as _, jump as _};
use distlab::machines::hashing::ring::maglev::{Maglev as _, populate as _};
use distlab::machines::hashing::ring::memcached::label as _;
use distlab::machines::hashing::ring::multiprobe::MultiProbe as _;
use distlab::machines::hashing::ring::placement::{
    Made as _, Placement as _, Tally as _, by_hash as _, mix as _, unweighted as _,
};
use distlab::machines::hashing::ring::plan::{
    Content as _, Moves as _, Order as _, Transfer as _, Wanted as _, moves as _, schedule as _,
};
use distlab::machines::hashing::ring::rendezvous::Rendezvous as _;
use distlab::machines::hashing::ring::scheme::Scheme as _;
use distlab::machines::hashing::ring::servers::{Error as _, Server as _, Servers as _};
use distlab::machines::hashing::ring::table::RandomTable as _;
use distlab::machines::hashing::ring::tokens::{
    MOST as _, Rule as _, count as _, even as _, few as _, hashed as _, in_gaps as _, relative as _,
};
use distlab::machines::hashing::ring::{
    Alphabet as _, BoundedRing as _, Error as _, Hash as _, HashRing as _, Jump as _, Key as _, Keys as _,
    Maglev as _, Modulo as _, MultiProbe as _, Placement as _, RandomTable as _, Rendezvous as _,
    Scheme as _, Server as _, Servers as _, Tally as _,
};
use distlab::machines::hashing::strategies::{
    Cluster as _, EqualPartitions as _, Error as _, Move as _, Strategy as _, efficiency as _,
};
use distlab::machines::json::{
    Damaged as _, Json as _, Real as _, read_size as _, read_text as _, write_int as _, write_size as _,
    write_string as _, write_text as _,
};
use distlab::machines::locks::{
    Changes as _, LockTable as _, Mode as _, Prevention as _, Victim as _, WaitGraph as _,
};
use distlab::machines::membership::quorum::{
    Tally as _, Voters as _, majority as _, reached_by as _, tally as _,
};
use distlab::machines::membership::{Change as _, Membership as _, Refused as _};
use distlab::machines::memory::allocation::{Contiguous as _, Error as _, Extent as _, Fit as _, Paged as _};
use distlab::machines::memory::emat::{
    Emat as _, Form as _, Parts as _, TERMS as _, Term as _, Unsolvable as _,
};
use distlab::machines::memory::mmu::{
    ArrayConfig as _, Backing as _, Batch as _, Config as _, Counters as _, Denial as _, Error as _,
    Eviction as _, Fared as _, Geometry as _, Job as _, Kind as _, MAX_LEVELS as _, Machine as _,
    Mapping as _, NestedConfig as _, Outcome as _, PRESETS as _, Range as _, Results as _, Rights as _,
    Schedule as _, Service as _, Shape as _, Shortcut as _, Shown as _, SpaceId as _, Step as _,
    Stopped as _, Times as _, TlbConfig as _, TlbLook as _, Translation as _, Turn as _, Turns as _,
    Usage as _, Victim as _, WalkCacheConfig as _, Why as _,
};
use distlab::machines::memory::paging::distances::{COLD as _, for_each as _, histogram as _, misses as _};
use distlab::machines::memory::paging::optimal::{Met as _, Optimal as _, next_uses as _};
use distlab::machines::memory::paging::simulate::{
    Details as _, Error as _, Outcome as _, References as _, check_length as _, compare as _, detailed as _,
    distinct as _, simulate as _,
};
use distlab::machines::memory::paging::{
    Access as _, Counts as _, Direct as _, Hashed as _, Index as _, Kind as _, NEEDS_THE_FUTURE as _,
    Options as _, Policy as _, Repeat as _, Replacement as _,
};
use distlab::machines::memory::reference::csv::{Base as _, Column as _, Csv as _, Table as _};
use distlab::machines::memory::reference::error::{Foreign as _, Place as _, TraceError as _};
use distlab::machines::memory::reference::generate::{
    Generator as _, MOST_SHUFFLED as _, Matrix as _, Phases as _,
};
use distlab::machines::memory::reference::hexadecimal::{find as _, slow_value as _, value as _};
use distlab::machines::memory::reference::lackey::{Lackey as _, Malformed as _, Modify as _, write as _};
use distlab::machines::memory::reference::oracle_general::{
    NEVER as _, OracleGeneral as _, RECORD as _, Requests as _, next_requests as _, write as _,
};
use distlab::machines::memory::reference::pieces::{Pieces as _, Uncut as _, cut as _};
use distlab::machines::memory::reference::reader::{Format as _, Reader as _, Step as _};
use distlab::machines::memory::reference::stream::{
    Blocks as _, LONGEST_LINE as _, Next as _, Packing as _, Sink as _, Source as _, Unit as _,
};
use distlab::machines::memory::reference::zipf::{Inversion as _, LARGEST_TABLE as _, Zipf as _};
use distlab::machines::memory::reference::{
    FETCH as _, Pieces as _, Place as _, READ as _, References as _, TraceError as _, WRITE as _,
};
use distlab::machines::program::{
    Need as _, Next as _, Op as _, Reason as _, Run as _, Style as _, Version as _,
};
use distlab::machines::serial::{
    Footprint as _, InOrder as _, Policy as _, Verdict as _, dependencies as _, in_timestamp_order as _,
    one_by_one as _, validate as _,
};
use distlab::machines::staleness::{Delays as _, MOST_REPLICAS as _, Quorum as _, Trials as _};
use distlab::machines::store::custom::{Behavior as _, Custom as _, Made as _, Origin as _, come_from as _};
use distlab::machines::store::files::{
    Change as _, File as _, Handle as _, Known as _, Name as _, Names as _, Reason as _, Record as _,
    Trashed as _, Verb as _, locks as _,
};
use distlab::machines::store::tablet::{
    End as _, Move as _, Owner as _, Prepared as _, Record as _, Stamp as _, Tablet as _, Taken as _,
    Version as _, Writes as _,
};
use distlab::machines::store::{
    Answer as _, Counter as _, Custom as _, Kv as _, Lists as _, Locks as _, Machine as _, MachineKind as _,
    Names as _, Op as _, Queues as _, Refusal as _, Tablet as _,
};
use distlab::machines::text::{NotText as _, Utf8Reader as _, decode as _};
use distlab::machines::versions::{
    Actor as _, Change as _, Clock as _, Context as _, Dot as _, Entry as _, Rule as _, Run as _, Seen as _,
    Siblings as _, Stamp as _, Version as _,
};
use distlab::machines::volumes::{
    Copying as _, Interval as _, Load as _, Placement as _, Setup as _, Volumes as _, throughput as _,
    trials as _, until_unavailable as _,
};
use distlab::protocols::active_replication::Node as _;
use distlab::protocols::bank::{Call as _, Msg as _, Node as _, Reply as _, Timer as _};
use distlab::protocols::berkeley::{
    Config as _, INVARIANTS as _, Monitor as _, Msg as _, Node as _, Timer as _,
};
use distlab::protocols::carrier::{
    Beat as _, Call as _, Load as _, Msg as _, Node as _, Reply as _, Timer as _,
};
use distlab::protocols::chain::Node as _;
use distlab::protocols::concurrency_control::{
    Body as _, Call as _, Client as _, Config as _, Control as _, Coordinator as _, Deadlock as _,
    Decided as _, Disk as _, End as _, Ended as _, Item as _, Monitor as _, Msg as _, Mutant as _, Need as _,
    Next as _, Node as _, Op as _, Prepared as _, Reason as _, Reply as _, Report as _, Round as _, Run as _,
    Serial as _, Server as _, Share as _, Style as _, Timer as _, TxnId as _, Version as _, Write as _,
};
use distlab::protocols::configuration::{
    Arbiter as _, Call as _, Config as _, Disk as _, Keeper as _, Msg as _, Mutant as _, Node as _,
    Reply as _, Scheme as _, Service as _, Timer as _, Told as _, Write as _,
};
use distlab::protocols::cristian::{
    Config as _, INVARIANTS as _, Measured as _, Monitor as _, Msg as _, Node as _, Timer as _,
};
use distlab::protocols::detector::{Detector as _, Msg as _, Node as _, Phi as _, Standing as _, Timer as _};
use distlab::protocols::dynamo::config::{
    Config as _, Coordinator as _, Hints as _, Mutant as _, Quorum as _, Repair as _,
};
use distlab::protocols::dynamo::members::{
    Change as _, Fact as _, Facts as _, Next as _, STEPS as _, Topic as _, View as _, after as _,
    progress as _,
};
use distlab::protocols::dynamo::reach::Silent as _;
use distlab::protocols::dynamo::ring::{Member as _, Place as _, Plan as _, Ring as _, Step as _};
use distlab::protocols::dynamo::{
    Answer as _, Ask as _, Call as _, Client as _, Config as _, Coordinator as _, Disk as _, Hint as _,
    Hints as _, Key as _, Manner as _, Member as _, Monitor as _, Msg as _, Mutant as _, Node as _,
    Nodes as _, Packet as _, Place as _, Plan as _, Quorum as _, Record as _, Repair as _, Reply as _,
    Ring as _, Server as _, Shelves as _, Spot as _, Table as _, Timer as _, What as _, Write as _,
};
use distlab::protocols::echo::{Call as _, Msg as _, Node as _, Reply as _};
use distlab::protocols::foreign::{
    Behavior as _, Here as _, Next as _, Origin as _, Shared as _, come_from as _, origin as _,
};
use distlab::protocols::generals::{
    Config as _, INVARIANTS as _, Lie as _, Monitor as _, Msg as _, Mutant as _, Node as _, Order as _,
    Timer as _,
};
use distlab::protocols::gfs::{
    Ack as _, Answer as _, Apply as _, Ask as _, Beat as _, Call as _, Change as _, Chunk as _, Client as _,
    Commit as _, Config as _, Copied as _, Copying as _, Data as _, DataId as _, Disk as _, Ended as _,
    File as _, Found as _, Grant as _, Handle as _, Journal as _, Known as _, Landed as _, Lead as _,
    Lease as _, Located as _, LogKind as _, Logs as _, Lookup as _, Mark as _, Marks as _, Master as _,
    Monitor as _, Msg as _, Mutant as _, Name as _, Names as _, Node as _, Orders as _, Origin as _,
    Place as _, Purpose as _, Push as _, Pushing as _, Read as _, Reason as _, Record as _, Replica as _,
    Reply as _, Role as _, Server as _, Shelf as _, Stock as _, Tag as _, Timer as _, Told as _,
    Trashed as _, Verb as _, Whole as _, Write as _,
};
use distlab::protocols::gossip::{Boredom as _, Facts as _, Msg as _, Node as _, Round as _, Style as _};
use distlab::protocols::heartbeats::{
    Config as _, INVARIANTS as _, Monitor as _, Msg as _, Mutant as _, Node as _, Timer as _,
};
use distlab::protocols::map_reduce::{
    Attempt as _, AttemptId as _, Call as _, Chronicle as _, Config as _, Coordinator as _, Costs as _,
    Course as _, DRAFTS as _, Decided as _, Disk as _, Ended as _, Failure as _, Had as _, Held as _,
    Holding as _, How as _, Input as _, Job as _, Kept as _, Kind as _, Live as _, Machine as _, Made as _,
    Monitor as _, Msg as _, Mutant as _, News as _, Node as _, Open as _, Output as _, Phase as _,
    Pieces as _, RATES as _, Reply as _, Report as _, Row as _, Running as _, Saved as _, Seen as _,
    Shuffle as _, Split as _, Stage as _, Submitted as _, Summary as _, Task as _, Tasks as _, Timer as _,
    Won as _, Write as _,
};
use distlab::protocols::mutual_exclusion::{
    Algorithm as _, Call as _, Config as _, INVARIANTS as _, Monitor as _, Msg as _, Mutant as _, Node as _,
    Phase as _, Reply as _, Stamp as _, Timer as _,
};
use distlab::protocols::ntp::{
    Candidate as _, Claim as _, Config as _, INVARIANTS as _, Monitor as _, Msg as _, Mutant as _, Node as _,
    REGISTER as _, Sample as _, Stage as _, System as _, Timer as _, UNSYNCHRONIZED as _, Upstream as _,
};
use distlab::protocols::pbft::{
    Call as _, Certificate as _, Client as _, Config as _, Disk as _, Faces as _, INVARIANTS as _,
    Missed as _, Monitor as _, Msg as _, Mutant as _, NewView as _, Node as _, Proof as _, Proofs as _,
    Proposal as _, Replica as _, Reply as _, Request as _, Said as _, Slot as _, Stable as _, Timer as _,
    View as _, ViewChange as _, Votes as _, Write as _, digest as _,
};
use distlab::protocols::primary_backup::Node as _;
use distlab::protocols::raft::{
    Adopted as _, Asker as _, Call as _, Change as _, Chunk as _, Client as _, ClientConfig as _,
    Command as _, Compaction as _, ConfEffective as _, Config as _, Disk as _, Entries as _, Entry as _,
    Forwarded as _, Incoming as _, Leader as _, Lease as _, Log as _, Memory as _, Monitor as _, Msg as _,
    Mutant as _, Node as _, Peer as _, Pending as _, Progress as _, ReadMode as _, Reads as _, Replica as _,
    Reply as _, Response as _, Role as _, Server as _, Session as _, Snapshot as _, Timer as _,
    Transfer as _, Transmission as _, Way as _, Write as _,
};
use distlab::protocols::replicas::{
    Acks as _, Authority as _, Call as _, Client as _, Command as _, Config as _, Disk as _, Effect as _,
    Entry as _, Kept as _, Link as _, Log as _, Monitor as _, Msg as _, Mutant as _, Named as _, Node as _,
    Office as _, Readers as _, Replica as _, Replicate as _, Reply as _, Server as _, Snapshot as _,
    Timer as _, Waiting as _, Write as _,
};
use distlab::protocols::rpc::{
    Budget as _, Call as _, Caller as _, Codec as _, Config as _, Desk as _, Disk as _, INVARIANTS as _,
    Kind as _, Letter as _, Monitor as _, Msg as _, Mutant as _, Node as _, Reply as _, Retry as _,
    Semantics as _, Service as _, Shape as _, Timer as _, Transport as _, Write as _,
};
use distlab::protocols::shared_memory::programs::{
    Foreign as _, Here as _, Jacobi as _, Matmul as _, Next as _, Program as _, Quicksort as _, Sum as _,
    ToldChange as _, Tsp as _,
};
use distlab::protocols::shared_memory::{
    Access as _, Answer as _, Arrival as _, Call as _, Change as _, Config as _, Costs as _, Counts as _,
    Dated as _, Deed as _, Deeds as _, Departure as _, Diff as _, Event as _, Fetched as _, Found as _,
    Frame as _, Gathered as _, Grant as _, Interval as _, Job as _, Kind as _, Knowledge as _, Lock as _,
    Log as _, Machine as _, Managed as _, Memory as _, Missing as _, Monitor as _, Msg as _, Mutant as _,
    News as _, Node as _, Notice as _, Open as _, Page as _, Pending as _, Phase as _, Place as _,
    Reason as _, Reply as _, Sent as _, Served as _, Start as _, Tag as _, Timer as _, Twin as _, Want as _,
    What as _, Wish as _, Writer as _,
};
use distlab::protocols::snapshot::{
    Algorithm as _, Flaw as _, Global as _, Id as _, Inside as _, Msg as _, Recorded as _, Snapshot as _,
};
use distlab::protocols::spanner::{
    Asked as _, Call as _, Client as _, Clock as _, Config as _, Disk as _, Group as _, Held as _,
    InDoubt as _, Keys as _, Leader as _, LockStep as _, Look as _, Member as _, Monitor as _, Msg as _,
    Mutant as _, Node as _, Office as _, Query as _, Question as _, Reply as _, Said as _, Seen as _,
    Server as _, Share as _, Shown as _, Stage as _, Ticket as _, Timer as _, Votes as _, When as _,
    Work as _, Write as _, asked as _, commit_stamp as _,
};
use distlab::protocols::swim::{
    Config as _, INVARIANTS as _, Incarnation as _, Known as _, Monitor as _, Msg as _, Mutant as _,
    Node as _, Rumour as _, Standing as _, Targets as _, Timer as _,
};
use distlab::protocols::tcp::{
    Call as _, Config as _, Congestion as _, Connection as _, Counts as _, Failure as _, Host as _,
    INVARIANTS as _, Incoming as _, KeepAlive as _, Kind as _, Listens as _, Monitor as _, Msg as _,
    Mutant as _, Node as _, Outgoing as _, Payload as _, Program as _, Reply as _, Segment as _, Socket as _,
    State as _, Timer as _, Written as _, check as _,
};
use distlab::protocols::three_phase_commit::{
    Call as _, Client as _, ClientConfig as _, Config as _, Coordinator as _, Monitor as _, Msg as _,
    Mutant as _, Node as _, Participant as _, Reply as _, Standing as _, Timer as _,
};
use distlab::protocols::truetime::{
    Call as _, Config as _, INVARIANTS as _, Kind as _, Known as _, Monitor as _, Msg as _, Mutant as _,
    Node as _, Reply as _, Timer as _, Wait as _,
};
use distlab::protocols::two_phase_commit::{
    Call as _, Client as _, ClientConfig as _, Config as _, Coordinator as _, INVARIANTS as _, Monitor as _,
    Msg as _, Mutant as _, Node as _, Participant as _, Reply as _, Timer as _, check as _,
};
use distlab::protocols::{
    AnyCall as _, AnyDisk as _, AnyMonitor as _, AnyMsg as _, AnyNode as _, AnyReply as _, AnyTimer as _,
    AnyWrite as _, invariants_of as _,
};
use distlab::sim::lie::{How as _, changed as _, one_slight as _, slight as _};
use distlab::sim::sorted::{
    Entry as _, Hint as _, IntoIter as _, Iter as _, IterMut as _, Keys as _, Position as _, SortedMap as _,
    SortedSet as _,
};
use distlab::sim::workload::{
    Arrival as _, Arrivals as _, Generator as _, Keys as _, Mix as _, Workload as _, Ycsb as _,
};
use distlab::sim::{
    Access as _, ArmedTimer as _, Aside as _, Backend as _, Believed as _, Broken as _, Bytes as _,
    Channels as _, Choice as _, Chunked as _, Clock as _, Config as _, Cx as _, Data as _, DiskModel as _,
    Distribution as _, EachWrite as _, Effect as _, Error as _, Fault as _, Fingerprint as _, Foretold as _,
    Hashed as _, Hazard as _, Held as _, History as _, How as _, Input as _, Invalid as _, Invariants as _,
    Json as _, Kinds as _, Label as _, Limits as _, Metrics as _, Moment as _, Moments as _, Monitor as _,
    NO_LOAD as _, NOBODY as _, Nemesis as _, Network as _, Node as _, NodeId as _, NodeMoment as _,
    NodeView as _, Op as _, OpId as _, Operation as _, Order as _, Outcome as _, Part as _, Pending as _,
    PendingKind as _, Places as _, Plan as _, Probability as _, Protocol as _, Purpose as _, Reading as _,
    Request as _, Restored as _, Rng as _, Row as _, RowKind as _, Scope as _, Service as _, SortedMap as _,
    SortedSet as _, Span as _, Status as _, Step as _, StepKind as _, Storage as _, Strike as _, Time as _,
    Trace as _, TraceLevel as _, Trial as _, Value as _, Verb as _, View as _, Violation as _, Weather as _,
    When as _, Whole as _, Work as _, World as _, by_role as _, label as _, own as _, trials as _,
};
