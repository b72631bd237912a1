"""Stores plots as small PNG files, for the pictures of the manual and the outputs of the notebooks."""

from __future__ import annotations

import io

import numpy as np
from PIL import Image

EDGE_ERROR = 12
"""The most that storing may change a colour channel (0 to 255) of a pixel at an edge."""


def palette(colours: np.ndarray, areas: np.ndarray) -> np.ndarray:
    """Choose 256 colours: those of areas, then repeatedly the one that is farthest from all chosen so far."""
    chosen, distances = [], np.full(len(colours), np.inf)
    while len(chosen) < 256 and distances.max() > 0:
        chosen.append(areas[len(chosen)] if len(chosen) < len(areas) else distances.argmax())
        distances = np.minimum(distances, np.square(colours - colours[chosen[-1]]).sum(1))
    return colours[chosen]


def png(picture: Image.Image) -> bytes:
    """Return the smallest PNG file of a picture that keeps all of its pixels."""
    out = io.BytesIO()
    picture.save(out, "png", optimize=True)
    return out.getvalue()


def compressed(original: bytes) -> bytes:
    """Return a PNG file with 256 colours, a third of the size, if that is not visible; otherwise with all colours.

    Only the blended pixels at the edges of lines and letters may change, and only slightly. Areas keep their colours.
    """
    picture = Image.open(io.BytesIO(original)).convert("RGBA")
    whole = np.asarray(picture)
    packed, places = np.unique(whole.view(np.uint32).ravel(), return_inverse=True)
    colours = packed.view(np.uint8).reshape(-1, 4).astype(int)
    places = places.reshape(whole.shape[:2])
    is_area = (places[1:, 1:] == places[:-1, 1:]) & (places[1:, 1:] == places[1:, :-1])
    areas = np.unique(places[1:, 1:][is_area & (places[1:, 1:] == places[:-1, :-1])])
    kept = palette(colours, areas)
    nearest = np.array([np.square(kept - colour).sum(1).argmin() for colour in colours])
    errors = np.abs(kept[nearest] - colours).max(1)
    if errors[areas].any() or errors.max() > EDGE_ERROR:
        return png(picture.convert("RGB") if whole[..., 3].min() == 255 else picture)
    small = Image.fromarray(nearest.astype(np.uint8)[places], "P")
    small.putpalette(kept.astype(np.uint8).tobytes(), "RGBA")
    return png(small)
