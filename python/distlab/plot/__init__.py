"""Plots of runs and measurements, with matplotlib.

Each function takes data (numpy arrays by column name, or an object that has them) and an optional ``ax``. It returns
the axes that it drew on, which belong to a new figure if ``ax`` is not given. Times are in seconds.

Text, lines and new figures scale with matplotlib's ``font.size``, and colours adapt to styles such as
``dark_background``. Curves and areas differ in dashes, markers or hatching, for grey print and colour-blind readers.
For a paper's column, pass the axes of ``plt.subplots(figsize=(3.3, 2.2), layout="constrained")``: text shrinks and
wraps, and the legend moves. If rows or panels do not fit, the caption says what is left out.

Runs can share axes: a plot of curves takes ``label=`` and the next colour of the axes, where the Okabe-Ito colours
replace matplotlib's default cycle. Faults, captions and caveats are drawn once for all runs. Other plots, such as
timelines, heat maps and those with panels, need axes of their own, and warn if they are drawn over an earlier plot.

A function that takes a trace, a history or a workload also takes the cluster. A plot that has nothing to draw raises an
error, or writes the reason on its axes and issues a :class:`distlab.VacuousWarning`.

Names of nodes and keys are drawn literally. A formula in your own ``title``, ``label``, ``xlabel`` or ``ylabel`` is
typeset as usual, and your ``rcParams`` are not changed. A legend that would cover data moves beside or below the axes.

A kind of message keeps its colour in all diagrams and players until Python exits; common built-in kinds have fixed
ones. If two kinds with one colour meet, the rarer takes a free colour. Beyond ten kinds, the rarest are grey.

matplotlib is imported by the first call that draws. Install it with ``pip install "distlab[plot]"``.

- :func:`latency_cdf`, :func:`latency_steps`, :func:`latency_series`, :func:`throughput`: latency and throughput of
  client operations; :func:`latency_breakdown`: the share of each part of a system in it;
- :func:`node_load`: the requests, messages, queue length and utilization of each node over time;
- :func:`heatmap`: a value measured over two parameters; :func:`sweep`: the results of a parameter sweep;
- :func:`bars`: named values, such as counters; :func:`axes`: empty axes in this style, for a plot of your own;
- :func:`timeline`: the roles, downtime and other faults of each node over time, and the sides of partitions;
- :func:`plan`, :func:`failure`: the nodes that each fault affects, and its duration;
- :func:`sequence`: the messages between nodes, as in a textbook;
- :func:`spacetime`: the messages on a true time axis (:func:`distlab.spacetime` is the interactive version);
- :func:`cluster_ring`, :func:`logs`: the current state of a cluster, and its replicated logs;
- :func:`history_intervals`, :func:`verdict`, :func:`transaction_cycle`, :func:`ladder`: whether a history is
  consistent, and why;
- :func:`exploration`, :func:`state_graph`, :func:`behavior`: the states that the model checker visited, and a
  counterexample;
- :func:`ring`, :func:`ring_change`, :func:`vnode_balance`, :func:`comparison`: the placement of keys on servers, and
  its balance;
- :func:`key_load`, :func:`key_movement`, :func:`transfers`: the keys on each server, and their rebalancing;
- :func:`staleness`, :func:`volume_throughput`: stale reads of quorums, and the throughput of replicated volumes;
- :func:`load_balancer`, :func:`policies`, :func:`prediction`: a run of a pool of servers, balancing policies against
  load, and the results of a queueing formula;
- :func:`chunk_layout`: the placement of GFS chunks on chunkservers;
- :func:`job_tasks`, :func:`job_rates`: the tasks of a MapReduce job by machine, and its data rates;
- :func:`speed_up`: the speedup of a shared-memory program by number of machines;
- :func:`merkle_descent`: the nodes visited in a comparison of two Merkle trees;
- :func:`dynamo_efficiency`: the load balance of Dynamo's placement strategies, against published results;
- :func:`miss_ratio_curves`, :func:`tlb_reach`, :func:`emat_surface`, :func:`reference_pattern`, :func:`page_walk`,
  :func:`mmu_comparison`, :func:`timetable`: page replacement, TLBs, address translation and access times;
- :func:`emat_curve`, :func:`emat_breakdown`: the effective memory access time, by formula and as simulated;
- :func:`page_faults`, :func:`popularity`, :func:`memory_layout`: faults over a run, skew of requests, fragmentation;
- :func:`segments`, :func:`call_stack`: the segments of a TCP connection, and the layers of a remote procedure call;
- :func:`congestion_window`: the congestion window of a TCP sender, over time or by round;
- :func:`phi`, :func:`suspicions`: the suspicion level of a failure detector, and suspicions between nodes over time;
- :func:`goroutines`, :func:`tasks`, :func:`interleaving`: schedules of goroutines, threads and tasks;
- :func:`clock_error`, :func:`truetime`: clock errors and their bounds;
- :func:`election_figure`: the time to elect a new leader, against published results.
"""

from .._support import _lazy

# Lazy, so that a plot imports only its own modules.
__getattr__, __dir__, __all__ = _lazy.lazy(__name__, library="matplotlib")
