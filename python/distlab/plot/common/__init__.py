"""The style, text and input that all plots share, and plots of plain numbers."""
